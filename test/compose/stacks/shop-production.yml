# What production changes.
services:
  web:
    command: [serve]
    environment: [MODE=production, SENTRY=1]
    ports: ["8443:443"]
    volumes: ["fast-assets:/assets"]
    labels: { release: stable }
    healthcheck: { test: [CMD, /health], interval: 10s, timeout: 2s, retries: 3 }
    deploy:
      replicas: 4
      labels: { alerts: "on" }
      resources: { limits: { cpus: "0.5" } }
      update_config: { order: start-first }
  db:
    deploy: { placement: { constraints: [node.labels.disk == ssd] } }
