# Services on a front and a back network, with delays, windows and a visualizer on a manager.
version: "3.8"
services:
  redis:
    image: redis:alpine
    networks: [frontend]
    deploy:
      replicas: 1
      update_config: { parallelism: 2, delay: 10s }
      restart_policy: { condition: on-failure }
  vote:
    image: example/vote:before
    ports: [5000:80]
    networks: [frontend]
    depends_on: [redis]
    deploy:
      replicas: 2
      update_config: { parallelism: 2 }
      restart_policy: { condition: on-failure }
  worker:
    image: example/worker
    networks: [frontend, backend]
    deploy:
      mode: replicated
      replicas: 1
      labels: [APP=VOTING]
      restart_policy: { condition: on-failure, delay: 10s, max_attempts: 3, window: 120s }
      placement: { constraints: [node.role == manager] }
  visualizer:
    image: dockersamples/visualizer:stable
    ports: ["8080:8080"]
    stop_grace_period: 1m30s
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]
    deploy: { placement: { constraints: [node.role == manager] } }
networks:
  frontend:
  backend:
