services:
  db:
    image: process
    command: sleep 3600
    network_mode: host
    environment: { EDITION: "${EDITION}" }
    volumes: ["data:/mnt", "wal:/media"]
    deploy:
      labels:
        skep.runtime: process
        skep.backup.schedule: 0 3 1 7 *
        skep.backup.stop: "true"
        skep.backup.keep-weekly: "2"
  web: { image: "nginx:1.27", volumes: ["./motd.txt:/www/motd.txt:ro"], deploy: { replicas: 0 } }
volumes: { data: {}, wal: {} }
