# Services that a scheduler starts by their labels: none of them runs by itself.
services:
  scheduler:
    image: crazymax/swarm-cronjob:1.14
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]
    environment: [TZ=Europe/Zurich, LOG_JSON=false]
    deploy: { placement: { constraints: ["node.role == manager"] } }
  backup:
    image: example/backup:latest
    command: ["/bin/sh", "-c", "tar czf /backup/$$(date +%F).tgz /data"]
    volumes: ["data:/data:ro", "/srv/backup:/backup"]
    deploy:
      mode: replicated
      replicas: 0
      labels:
        - swarm.cronjob.enable=true
        - "swarm.cronjob.schedule=*/5 * * * *"
        - swarm.cronjob.skip-running=true
        - swarm.cronjob.replicas=1
      restart_policy: { condition: none }
volumes: { data: { external: true } }
