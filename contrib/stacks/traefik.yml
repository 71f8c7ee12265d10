# Traefik routes to every service that has labels like those of "web", and gets its certificate (docs/https.md).
services:
  traefik:
    image: traefik:v3
    command:
      - --providers.swarm.exposedByDefault=false
      - --providers.swarm.network=proxy
      # The swarm balances connections. One that was reused would miss a canary, and break when its task stops.
      - --serversTransport.maxIdleConnsPerHost=-1
      - --entryPoints.http.address=:80
      - --entryPoints.http.http.redirections.entryPoint.to=https
      - --entryPoints.https.address=:443
      - --entryPoints.https.http.tls.certResolver=acme
      - --certificatesResolvers.acme.acme.caServer=${ACME_DIRECTORY:-https://acme-v02.api.letsencrypt.org/directory}
      - --certificatesResolvers.acme.acme.httpChallenge.entryPoint=http
      - --certificatesResolvers.acme.acme.storage=/data/acme.json
    ports: ["80:80", "443:443"]
    networks: [proxy]
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
      - certificates:/data
    deploy:
      labels:
        - skep.volume=sticky
        # Only this node answers, and so the proxy sees the client's address.
        - skep.network.external-policy=local
      placement:
        constraints:
          - node.hostname == ${NODE:?the manager that your site's name points at}
          - node.role == manager

  web:
    image: nginx:1.26
    networks: [proxy]
    deploy:
      replicas: 2
      update_config:
        order: start-first
      labels:
        - skep.ready=tcp:80
        - traefik.enable=true
        - traefik.swarm.lbswarm=true
        - traefik.http.routers.web.rule=Host(`${DOMAIN:?the name of your site}`)
        - traefik.http.services.web.loadbalancer.server.port=80

networks:
  proxy:
    name: proxy
    attachable: true

volumes:
  certificates:
