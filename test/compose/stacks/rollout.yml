# Updates, rollbacks and restarts with every field, and spreading over zones.
services:
  all:
    image: example/app:1
    deploy:
      replicas: 6
      update_config:
        {
          parallelism: 0,
          delay: 1h,
          failure_action: pause,
          monitor: 5m,
          max_failure_ratio: 0.25,
          order: start-first,
        }
      rollback_config:
        {
          parallelism: 2,
          delay: 0s,
          failure_action: continue,
          monitor: 0s,
          max_failure_ratio: 0,
          order: stop-first,
        }
      restart_policy: { condition: any, delay: 0s, max_attempts: 0, window: 0s }
      placement:
        constraints: [node.hostname != old, "engine.labels.region==eu"]
        preferences: [{ spread: node.labels.zone }]
        max_replicas_per_node: 2
  empty:
    image: example/app:1
    deploy:
      { update_config: {}, rollback_config: {}, restart_policy: {}, placement: {}, resources: {} }
