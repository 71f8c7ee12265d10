# promtool test rules alerts.test.yml
rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: a service that lacks a task, and one that only restarts it
    interval: 1m
    input_series:
      - { series: 'swarm_service_tasks_desired{instance="m1",service="web"}', values: 3x20 }
      - { series: 'swarm_service_tasks_running{instance="m1",service="web"}', values: 2x20 }
      - { series: 'swarm_service_tasks_desired{instance="m1",service="db"}', values: 1x20 }
      - { series: 'swarm_service_tasks_running{instance="m1",service="db"}', values: 1 1 0 1x17 }
    alert_rule_test:
      - { eval_time: 9m, alertname: SwarmServiceIncomplete, exp_alerts: [] }
      - eval_time: 11m
        alertname: SwarmServiceIncomplete
        exp_alerts:
          - exp_labels: { severity: warning, service: web }
            exp_annotations:
              summary: Only 2 tasks of service web run
              runbook: "On a manager: swarm task why web"

  - name: nodes that went silent together
    interval: 1m
    input_series:
      - { series: 'swarm_manager_nodes_held{instance="m1"}', values: 0 0 40 40 }
      - { series: 'swarm_manager_nodes_held{instance="m2"}', values: 0 0 0 40 }
    alert_rule_test:
      - { eval_time: 1m, alertname: SwarmManyNodesSilent, exp_alerts: [] }
      - eval_time: 2m
        alertname: SwarmManyNodesSilent
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 40 nodes went silent together, so their tasks are replaced only slowly
              runbook: "On a manager: swarm doctor"

  - name: a node with a condition, and one that cannot check
    interval: 1m
    input_series:
      - { series: 'swarm_manager_node_conditions{instance="m1",reason="disk-full"}', values: 0 1 1 }
      - {
          series: 'swarm_manager_node_conditions{instance="m1",reason="disk-unknown"}',
          values: 1 1 1,
        }
    alert_rule_test:
      - { eval_time: 1m, alertname: SwarmNodeUnhealthy, exp_alerts: [] }
      - eval_time: 2m
        alertname: SwarmNodeUnhealthy
        exp_alerts:
          - exp_labels: { severity: warning, reason: disk-full }
            exp_annotations:
              summary: 1 nodes report disk-full
              runbook: "On a manager: swarm doctor"

  - name: managers without a leader, and one that has lost sight of it
    interval: 1m
    input_series:
      - { series: 'swarm_raft_has_leader{instance="m1"}', values: 1x5 0x10 }
      - { series: 'swarm_raft_has_leader{instance="m2"}', values: 0x15 }
    alert_rule_test:
      - { eval_time: 5m, alertname: SwarmWithoutLeader, exp_alerts: [] }
      - eval_time: 8m
        alertname: SwarmWithoutLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No manager knows a leader. Tasks keep running, but nothing can be changed
              runbook: "On a manager: swarm doctor"

  - name: restarts counted by two leaders, one after the other
    interval: 1m
    input_series:
      - { series: 'swarm_service_restarts_total{instance="m1",service="web"}', values: 0+1x5 5x10 }
      - { series: 'swarm_service_restarts_total{instance="m2",service="web"}', values: 0x5 0+1x10 }
      - { series: 'swarm_service_restarts_total{instance="m1",service="db"}', values: 0 1x15 }
    alert_rule_test:
      - { eval_time: 4m, alertname: SwarmServiceRestarts, exp_alerts: [] }
      - eval_time: 15m
        alertname: SwarmServiceRestarts
        exp_alerts:
          - exp_labels: { severity: warning, service: web }
            exp_annotations:
              summary: Tasks of service web fail again and again
              runbook: "On a manager: swarm service logs --tail 50 web"

  - name: a slow disk
    interval: 1m
    input_series:
      - { series: 'swarm_raft_log_write_seconds_bucket{instance="m1",le="0.25"}', values: 0+10x20 }
      - { series: 'swarm_raft_log_write_seconds_bucket{instance="m1",le="0.5"}', values: 0+20x20 }
      - { series: 'swarm_raft_log_write_seconds_bucket{instance="m1",le="+Inf"}', values: 0+20x20 }
      - { series: 'swarm_raft_log_write_seconds_bucket{instance="m2",le="0.25"}', values: 0+20x20 }
      - { series: 'swarm_raft_log_write_seconds_bucket{instance="m2",le="+Inf"}', values: 0+20x20 }
    alert_rule_test:
      - eval_time: 15m
        alertname: SwarmSlowDisk
        exp_alerts:
          - exp_labels: { severity: warning, instance: m1 }
            exp_annotations:
              summary: Writes to the Raft log of m1 take 495ms
              runbook: "On the node: iostat -x 5 3"

  - name: checks that cannot be made
    interval: 1m
    input_series:
      - { series: 'swarm_health_unknown{instance="m1"}', values: 1x15 }
      - { series: 'swarm_health_unknown{instance="m2"}', values: 0 1 0x13 }
    alert_rule_test:
      - eval_time: 11m
        alertname: SwarmHealthUnknown
        exp_alerts:
          - exp_labels: { severity: warning, instance: m1 }
            exp_annotations:
              summary: m1 cannot make all its checks, so other alerts may be missing
              runbook: "On the node: swarm doctor"

  - name: restore drills
    interval: 1m
    input_series:
      - {
          series: 'swarm_health_findings{instance="m1",code="volume-drill-failed",name="db"}',
          values: 1x15,
        }
      - {
          series: 'swarm_health_findings{instance="m1",code="volume-drill-overdue",name="wiki"}',
          values: 1x15,
        }
      - {
          series: 'swarm_health_findings{instance="m1",code="volume-drill-not-made",name="shop"}',
          values: 1x15,
        }
    alert_rule_test:
      - { eval_time: 5m, alertname: SwarmRestoreDrillFailed, exp_alerts: [] }
      - eval_time: 15m
        alertname: SwarmRestoreDrillFailed
        exp_alerts:
          - exp_labels: { severity: warning, code: volume-drill-failed, name: db }
            exp_annotations:
              summary: "The backups of db are not known to restore: volume-drill-failed"
              runbook: "On a manager: swarm doctor"
          - exp_labels: { severity: warning, code: volume-drill-overdue, name: wiki }
            exp_annotations:
              summary: "The backups of wiki are not known to restore: volume-drill-overdue"
              runbook: "On a manager: swarm doctor"
