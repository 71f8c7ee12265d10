# A proxy whose config has its version in its name, the usual way to change one.
services:
  haproxy:
    image: haproxy:${HAPROXY-3.0}
    configs: [{ source: haproxy, target: /usr/local/etc/haproxy/haproxy.cfg }]
    ports:
      - target: 80
        published: 80
        protocol: tcp
        mode: ingress
      - 8404
      - "9101:9101"
    deploy:
      replicas: 2
      update_config: { parallelism: 1, order: start-first, failure_action: rollback, monitor: 20s }
      rollback_config: { parallelism: 0, order: stop-first, delay: 1s500ms }
configs:
  haproxy: { name: "haproxy-v${CONFIG_VERSION:-7}", file: files/prometheus.yml }
