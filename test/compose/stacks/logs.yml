# A log shipper on every node; the others send their logs to it.
x-logging: &gelf
  driver: gelf
  options:
    gelf-address: udp://127.0.0.1:12201
    tag: "{{.Name}}/{{.ID}}"
    labels: com.example.service
services:
  logstash:
    image: logstash:8.14.1
    command: ["-e", "input { gelf { } } output { stdout { } }"]
    ports: [{ target: 12201, published: 12201, protocol: udp, mode: host }]
    logging: { driver: none }
    deploy: { mode: global, update_config: { order: stop-first, failure_action: continue } }
  app:
    image: example/app:2
    logging: *gelf
    environment: { LOG_LEVEL: "info" }
  plain:
    image: example/app:2
    logging: { options: { max-size: 1m } }
