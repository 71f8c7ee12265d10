# A message queue: ranges of ports, ports of the node, and several protocols.
services:
  broker:
    image: example/broker:3
    ports:
      - "9092-9094:9092-9094"
      - "6060:6060/udp"
      - "3000-3002"
      - "7001-7002:7001-7002/udp"
      - { target: 1883, published: 1883, mode: host }
      - { target: 132, published: 132, protocol: sctp }
    deploy: { endpoint_mode: vip }
