# Services in the network of their node, and on a network that another stack has made.
services:
  exporter:
    image: prom/node-exporter:v1.8.1
    networks: [outside]
    deploy: { mode: global }
  client:
    image: example/app:1
    networks: { default: { aliases: [client.example.com, c] }, shared }
networks:
  outside: { external: true, name: host }
  shared: { external: { name: shared-net } }
  default: { internal: true }
