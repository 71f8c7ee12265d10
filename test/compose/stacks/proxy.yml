# A proxy that finds services by their labels.
services:
  traefik:
    image: traefik:v3.1
    command: --providers.swarm=true --entrypoints.web.address=:80 --log.level="INFO"
    ports:
      - { target: 80, published: 80, mode: host }
      - { target: 443, published: 443, protocol: tcp, mode: host }
      - "8080-8081:8080-8081/tcp"
    volumes:
      - type: bind
        source: /var/run/docker.sock
        target: /var/run/docker.sock
        read_only: true
      - certificates:/certificates
    networks: [edge]
    deploy:
      mode: global
      placement: { constraints: ["node.labels.edge==true", node.platform.os == linux] }
      update_config: { parallelism: 1, delay: 30s, order: stop-first, failure_action: rollback }
  whoami:
    image: traefik/whoami
    networks: [edge]
    deploy:
      replicas: 3
      labels:
        - traefik.enable=true
        - traefik.http.routers.whoami.rule=Host(`whoami.example.com`) && PathPrefix(`/$$who`)
        - "traefik.http.services.whoami.loadbalancer.server.port=80"
      update_config:
        { parallelism: 2, delay: 5s, monitor: 10s, max_failure_ratio: 0.1, order: start-first }
      rollback_config: { parallelism: 0 }
networks:
  edge:
    name: edge-${EDGE:-public}
    driver_opts: { com.example.zone: 1 }
volumes:
  certificates:
    { driver: local, driver_opts: { type: nfs, o: "addr=10.0.0.9,rw", device: ":/certificates" } }
