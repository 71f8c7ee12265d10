# keepalived keeps one address on a node whose proxy answers (docs/https.md).
services:
  keepalived:
    # keepalived has no official image, so this one is built from Debian's package.
    build: ./keepalived
    networks: [host]
    cap_add: [NET_ADMIN, NET_RAW]
    configs:
      - source: settings
        target: /etc/keepalived/keepalived.conf
    deploy:
      mode: global
      placement:
        # That of the proxy. On other nodes, another web server could pass the check below.
        constraints: ["${CONSTRAINT:-node.platform.os==linux}"]

networks:
  host:
    external: true

configs:
  settings:
    content: |
      global_defs {
        enable_script_security
        script_user nobody nogroup
      }

      # Any answer counts. The swarm's proxy gets only the clients of its own node, so no other can give it.
      vrrp_script proxy {
        script "/usr/bin/curl --silent --noproxy 127.0.0.1 --output /dev/null http://127.0.0.1:${HTTP_PORT:-80}/"
        interval 1
        timeout 2
        fall 2
        rise 2
        init_fail
      }

      vrrp_instance proxy {
        interface ${INTERFACE:?the interface that gets the address, such as eth0}
        # No other group of VRRP routers in the network may have this number.
        virtual_router_id ${ROUTER_ID:-51}
        # Each move breaks open connections, so a node that returns does not take the address back.
        state BACKUP
        nopreempt
        virtual_ipaddress {
          ${ADDRESS:?a free address in the network of the nodes}
        }
        track_script {
          proxy
        }
      }
