# Prometheus, Grafana and an exporter on every node.
x-defaults: &defaults
  logging: { driver: json-file, options: { max-size: 10m, max-file: "3" } }
services:
  prometheus:
    <<: *defaults
    image: prom/prometheus:v2.53.0
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.retention.time=${RETENTION:-30d}
    configs: [{ source: prometheus, target: /etc/prometheus/prometheus.yml, mode: 0444 }]
    volumes: ["metrics:/prometheus"]
    networks: [monitor]
    healthcheck: { test: wget -qO- localhost:9090/-/healthy, interval: 15s, start_period: 1m }
    deploy:
      placement: { constraints: [node.role == manager] }
      resources: { limits: { memory: 2G }, reservations: { cpus: "0.25", memory: 512M } }
  grafana:
    <<: *defaults
    image: grafana/grafana:11.1.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana-admin
      GF_USERS_ALLOW_SIGN_UP: "false"
      GF_SERVER_HTTP_PORT: 3000
    secrets: [grafana-admin]
    ports: ["3000:3000"]
    networks: [monitor]
    depends_on: [prometheus]
  node-exporter:
    <<: *defaults
    image: prom/node-exporter:v1.8.1
    hostname: "{{.Node.ID}}"
    volumes: ["/proc:/host/proc:ro", "/sys:/host/sys:ro", "/:/rootfs:ro,rslave"]
    networks: { monitor: { aliases: [exporter] } }
    deploy: { mode: global, endpoint_mode: dnsrr }
networks:
  monitor: { driver: overlay, attachable: true }
volumes:
  metrics:
configs:
  prometheus: { file: ./files/prometheus.yml }
secrets:
  grafana-admin: { file: ./files/password }
