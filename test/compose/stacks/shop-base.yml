# The part that all environments share; shop-production.yml is merged into it.
services:
  web:
    image: example/shop:${SHOP_VERSION:-1.0}
    command: [serve, --debug]
    environment: { MODE: development, DATABASE: "postgres://db/shop" }
    ports: ["8081:80"]
    networks: [front]
    volumes: ["assets:/assets"]
    labels: { tier: web }
    deploy: { replicas: 1, labels: { owner: shop }, resources: { limits: { memory: 256M } } }
  db:
    image: postgres:16
    networks: [front]
networks: { front }
volumes: { assets, fast-assets }
