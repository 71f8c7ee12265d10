# Templates of the swarm, kept by the interpolation; anchors and merged fields.
x-env: &env
  NODE: "{{.Node.Hostname}}"
  TASK: "{{.Task.Name}}"
x-deploy: &deploy
  replicas: 2
  resources:
    { reservations: { generic_resources: [{ discrete_resource_spec: { kind: gpu, value: 2 } }] } }
services:
  worker:
    image: "example/worker:${TAG-stable}"
    hostname: "worker-{{.Task.Slot}}"
    environment:
      <<: *env
      EXTRA: ${EXTRA:-}
      PRICE: 5$$
    volumes:
      - { type: volume, source: scratch, target: /scratch }
    configs: [settings]
    deploy: { <<: *deploy, labels: { slot: "{{.Task.Slot}}" } }
  mirror:
    image: example/worker:stable
    environment: *env
    deploy: *deploy
volumes:
  scratch: { name: "scratch-{{.Task.Slot}}" }
configs:
  settings: { file: files/prometheus.yml, template_driver: golang }
