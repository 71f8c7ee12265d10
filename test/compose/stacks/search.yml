# A search cluster: limits of the kernel, capabilities, and a name for each task.
services:
  node:
    image: docker.elastic.co/elasticsearch/elasticsearch:8.14.1
    hostname: "es{{.Task.Slot}}"
    environment:
      - node.name=es{{.Task.Slot}}
      - cluster.name=logs
      - discovery.seed_hosts=tasks.node
      - "ES_JAVA_OPTS=-Xms512m -Xmx512m"
      - bootstrap.memory_lock=true
    ulimits:
      memlock: { soft: -1, hard: -1 }
      nofile: 65536
      nproc: { soft: 4096, hard: 8192 }
    cap_add: [IPC_LOCK, SYS_RESOURCE]
    cap_drop: [NET_RAW]
    sysctls: { net.core.somaxconn: 1024, net.ipv4.tcp_syncookies: 0 }
    volumes:
      [
        {
          type: volume,
          source: data,
          target: /usr/share/elasticsearch/data,
          volume: { nocopy: true },
        },
      ]
    deploy:
      replicas: 3
      endpoint_mode: dnsrr
      placement: { max_replicas_per_node: 1 }
      resources: { limits: { cpus: "2", memory: 1.5G }, reservations: { memory: 1G } }
volumes:
  data: { name: "es-data-{{.Task.Slot}}" }
