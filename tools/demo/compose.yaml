# The application of the README's tour: three services as plain processes, without Docker or root.
name: tour

x-process: &process
  image: process
  working_dir: ${PWD}
  networks: [host]

services:
  counter:
    <<: *process
    command: node dist/demo/counter.js
    ports: ["${COUNTER_PORT:-8081}:80"]
    deploy: { labels: { skep.runtime: process } }

  web:
    <<: *process
    command: node dist/demo/replica.js
    ports: ["${WEB_PORT:-8080}:80"]
    environment: { RELEASE: "${RELEASE:-1}", TASK: "{{.Task.Name}}" }
    deploy:
      replicas: 3
      update_config: { order: start-first, parallelism: 2, monitor: 1s }
      labels: { skep.runtime: process }

  # Without ports of its own, it is in the network of the node, where the published ports are.
  visitor:
    <<: *process
    command:
      - sh
      - -c
      - |
        while sleep 1; do
          echo "visit $(curl -s http://127.0.0.1:${COUNTER_PORT:-8081}/): $(curl -s http://127.0.0.1:${WEB_PORT:-8080}/)"
        done
    depends_on: [counter, web]
    deploy: { labels: { skep.runtime: process } }

networks:
  host: { external: true }
