# Caddy serves "web" over HTTPS, and gets its certificate (docs/https.md).
services:
  caddy:
    image: caddy:2
    environment:
      DOMAIN: ${DOMAIN:?the name of your site}
      ACME_DIRECTORY: ${ACME_DIRECTORY:-https://acme-v02.api.letsencrypt.org/directory}
    configs:
      - source: caddyfile
        target: /etc/caddy/Caddyfile
    ports: ["80:80", "443:443"]
    volumes:
      - certificates:/data
    deploy:
      labels:
        - skep.volume=sticky
        # Only this node answers, and so the proxy sees the client's address.
        - skep.network.external-policy=local
      placement:
        constraints:
          - node.hostname == ${NODE:?the node that your site's name points at}

  web:
    image: nginx:1.26
    deploy:
      replicas: 2
      update_config:
        order: start-first
      labels: [skep.ready=tcp:80]

configs:
  caddyfile:
    file: ./Caddyfile

volumes:
  certificates:
