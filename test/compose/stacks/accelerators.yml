# Models on nodes with accelerators, which are counted as generic resources.
services:
  model:
    image: example/model:1
    entrypoint: ["python3", "-m", "serve"]
    command: --port 8000 --name 'a b'
    deploy:
      replicas: 2
      resources:
        limits: { cpus: "7.5", memory: 24GB, pids: 500 }
        reservations:
          cpus: "4"
          memory: 16000m
          generic_resources:
            - discrete_resource_spec: { kind: NVIDIA-GPU, value: 1 }
            - discrete_resource_spec: { kind: "ssd", value: 2 }
