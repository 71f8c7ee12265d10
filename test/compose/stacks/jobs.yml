# Jobs, and a service that a cron container starts by its label.
services:
  cron:
    image: crazymax/swarm-cronjob
    volumes: [/var/run/docker.sock:/var/run/docker.sock]
    environment: ["TZ=Europe/Paris", "LOG_LEVEL=info"]
    deploy: { placement: { constraints: [node.role == manager] } }
  nightly:
    image: busybox
    command: ["date"]
    deploy:
      mode: replicated
      replicas: 0
      labels:
        {
          swarm.cronjob.enable: "true",
          swarm.cronjob.schedule: "0 3 * * *",
          swarm.cronjob.skip-running: "false",
        }
      restart_policy: { condition: none }
  migrate:
    image: example/app:1
    entrypoint: /bin/sh -c "migrate up && echo done"
    deploy: { mode: replicated-job, replicas: 2 }
  prune:
    image: docker:cli
    command: docker system prune -f
    deploy: { mode: global-job }
