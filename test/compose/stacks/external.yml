# What exists already is used by its name.
services:
  log-shipper:
    image: fluent/fluent-bit:3.1
    configs:
      [
        {
          source: pipeline,
          target: /fluent-bit/etc/fluent-bit.conf,
          uid: "1000",
          gid: "1000",
          mode: 0440,
        },
      ]
    secrets: [token]
    volumes: ["/var/lib/docker/containers:/var/lib/docker/containers:ro", "positions:/positions"]
    networks: { shared, host-like: { aliases: [shipper, logs] } }
    labels: [com.example.team=platform, com.example.empty]
    tty: true
    stdin_open: true
    working_dir: /fluent-bit
    isolation: default
    deploy: { mode: global, resources: { limits: { cpus: "0.1", memory: 64M, pids: 100 } } }
networks:
  shared: { external: true, name: shared-net }
  host-like: { external: true }
volumes:
  positions: { external: true, name: log-positions }
configs:
  pipeline: { external: true, name: pipeline-v3 }
secrets:
  token: { external: true }
