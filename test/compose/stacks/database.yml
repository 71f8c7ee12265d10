# A database that stays on its node, with its secrets, and an application that waits for it.
services:
  db:
    image: postgres:16-alpine
    user: "70:70"
    environment:
      - POSTGRES_PASSWORD_FILE=/run/secrets/db_password
      - POSTGRES_INITDB_ARGS=--auth-host=scram-sha-256 --data-checksums
    secrets:
      - source: db_password
        target: db_password
        uid: "70"
        gid: "70"
        mode: 0400
    volumes:
      - { type: volume, source: data, target: /var/lib/postgresql/data, volume: { nocopy: true } }
      - { type: tmpfs, target: /dev/shm, tmpfs: { size: 268435456 } }
    healthcheck:
      { test: ["CMD", "pg_isready", "-U", "postgres"], interval: 10s, timeout: 5s, retries: 5 }
    stop_grace_period: 1m30s
    stop_signal: SIGINT
    ulimits: { nofile: { soft: 20000, hard: 40000 }, nproc: 65535 }
    sysctls: { net.core.somaxconn: 1024 }
    networks: [data]
    deploy:
      endpoint_mode: vip
      placement: { constraints: [node.labels.db == true], max_replicas_per_node: 1 }
      restart_policy: { condition: on-failure, delay: 5s, max_attempts: 3, window: 120s }
  app:
    image: example/app:1.4.2@sha256:0000000000000000000000000000000000000000000000000000000000000000
    env_file: [./files/app.env]
    environment: { B: "2", FROM_CALLER, VERSION: "1.10" }
    depends_on: [db]
    extra_hosts: ["legacy.local:10.1.2.3", "six.local:fd00::3"]
    dns: [10.0.0.2, 10.0.0.3]
    dns_search: example.com
    init: true
    read_only: true
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    networks: [data, default]
    deploy:
      replicas: 4
      placement: { preferences: [{ spread: node.labels.zone }, { spread: node.labels.rack }] }
networks:
  data: { internal: true, ipam: { driver: default, config: [{ subnet: 10.88.7.0/24 }] } }
volumes:
  data:
    labels: { backup: "yes" }
secrets:
  db_password: { file: files/password }
