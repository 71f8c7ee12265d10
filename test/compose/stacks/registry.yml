# A registry with its certificates as secrets and its settings as a config, each with owner and mode.
services:
  registry:
    image: registry:2
    ports: [{ target: 5000, published: 5000 }]
    environment:
      REGISTRY_HTTP_TLS_CERTIFICATE: /run/secrets/domain.crt
      REGISTRY_HTTP_TLS_KEY: /run/secrets/domain.key
    secrets:
      - domain.crt
      - { source: domain.key, target: domain.key, uid: "103", gid: "103", mode: 0400 }
      - { source: other, target: /etc/other.key, mode: 256 }
    configs:
      - source: settings
        target: /etc/docker/registry/config.yml
        mode: 0440
    volumes: ["registry:/var/lib/registry"]
    deploy: { placement: { constraints: ["node.labels.registry==true"] } }
secrets:
  domain.crt: { file: files/password, labels: { purpose: tls } }
  domain.key: { file: ./files/password, name: registry-key }
  other: { file: files/app.env }
configs:
  settings:
    { file: files/prometheus.yml, name: "registry-${SETTINGS_VERSION:-1}", labels: [a=b, c] }
volumes: { registry }
