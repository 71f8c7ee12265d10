# Three members of a database, each pinned to a node, that find each other by name.
x-member: &member
  image: mongo:7
  command: mongod --replSet rs0 --bind_ip_all --keyFile /run/secrets/keyfile
  secrets: [{ source: keyfile, uid: "999", gid: "999", mode: 0400 }]
  stop_grace_period: 2m
  stop_signal: SIGINT
  networks: [members]
services:
  one:
    <<: *member
    hostname: one
    volumes: ["one:/data/db"]
    deploy: { placement: { constraints: ["node.labels.mongo.replica == 1"] } }
  two:
    <<: *member
    hostname: two
    volumes: ["two:/data/db"]
    deploy: { placement: { constraints: ["node.labels.mongo.replica == 2"] } }
  three:
    <<: [*member, { hostname: ignored }]
    hostname: three
    volumes: ["three:/data/db"]
    deploy: { placement: { constraints: ["node.labels.mongo.replica == 3"] } }
secrets: { keyfile: { file: files/password } }
networks: { members: { driver: overlay, driver_opts: { com.docker.network.driver.mtu: 1400 } } }
volumes: { one, two, three }
