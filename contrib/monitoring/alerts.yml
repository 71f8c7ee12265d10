# Alerts for a swarm. Every manager reports the whole cluster, so rules take the highest value of all instances.
groups:
  - name: swarm
    rules:
      - alert: SwarmdDown
        expr: up{job="swarmd"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: swarmd on {{ $labels.instance }} does not answer
          runbook: "On the node: systemctl status swarmd"

      - alert: SwarmWithoutLeader
        expr: max without (instance) (swarm_raft_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No manager knows a leader. Tasks keep running, but nothing can be changed
          runbook: "On a manager: swarm doctor"

      - alert: SwarmManagerUnreachable
        expr: >-
          swarm_raft_members{reachable="false"} > 0
          and on (instance) swarm_manager_leader == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The leader does not reach {{ $value }} of the managers
          runbook: "On a manager: swarm node ls --filter role=manager"

      - alert: SwarmNodeDown
        expr: max without (instance) (swarm_manager_nodes{state="down"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes are down"
          runbook: "On a manager: swarm node ls"

      - alert: SwarmManyNodesSilent
        expr: max without (instance) (swarm_manager_nodes_held) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} nodes went silent together, so their tasks are replaced only slowly"
          runbook: "On a manager: swarm doctor"

      - alert: SwarmNodeUnhealthy
        expr: max without (instance) (swarm_manager_node_conditions{reason!="disk-unknown"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes report {{ $labels.reason }}"
          runbook: "On a manager: swarm doctor"

      - alert: SwarmServiceIncomplete
        expr: >-
          max without (instance) (swarm_service_tasks_running)
          < max without (instance) (swarm_service_tasks_desired)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Only {{ $value }} tasks of service {{ $labels.service }} run
          runbook: "On a manager: swarm task why {{ $labels.service }}"

      - alert: SwarmTasksWaiting
        expr: >-
          max without (instance) (swarm_tasks_waiting{reason!~"restart-delay|predecessor"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} tasks wait ({{ $labels.reason }})"
          runbook: "On a manager: swarm doctor"

      - alert: SwarmServiceRestarts
        expr: sum without (instance) (increase(swarm_service_restarts_total[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: Tasks of service {{ $labels.service }} fail again and again
          runbook: "On a manager: swarm service logs --tail 50 {{ $labels.service }}"

      - alert: SwarmUpdatePaused
        expr: >-
          max without (instance) (swarm_service_update_state{state=~"paused|rollback_paused"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The update of service {{ $labels.service }} has stopped
          runbook: "On a manager: swarm service inspect --pretty {{ $labels.service }}"

      - alert: SwarmSlowStarts
        expr: >-
          histogram_quantile(0.9,
          sum without (instance) (rate(swarm_dispatcher_scheduling_delay_seconds_bucket[15m]))) > 120
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A tenth of the new tasks take longer than {{ $value | humanizeDuration }} to run
          runbook: "On a manager: swarm ps"

      - alert: SwarmSlowDisk
        expr: histogram_quantile(0.99, rate(swarm_raft_log_write_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Writes to the Raft log of {{ $labels.instance }} take {{ $value | humanizeDuration }}
          runbook: "On the node: iostat -x 5 3"

      - alert: SwarmdBusy
        expr: histogram_quantile(0.99, rate(swarm_event_loop_delay_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: swarmd on {{ $labels.instance }} answers {{ $value | humanizeDuration }} late
          runbook: "On the node: journalctl -u swarmd --since -15min"

      - alert: SwarmAddressesLow
        expr: >-
          max without (instance, state) (swarm_manager_network_addresses{state="free"})
          / sum without (state) (max without (instance) (swarm_manager_network_addresses{state=~"free|used"}))
          < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Network {{ $labels.network }} has {{ $value | humanizePercentage }} of its addresses left
          runbook: "On a manager: swarm network inspect {{ $labels.network }}"

      - alert: SwarmPortUnreachable
        expr: swarm_node_network_port_troubles > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Clients do not reach {{ $value }} published ports through {{ $labels.instance }}
          runbook: "On the node: swarm doctor"

      - alert: SwarmPathSilent
        expr: swarm_node_network_silent_paths > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $value }} nodes over their overlays"
          runbook: "On a manager: swarm network doctor {{ $labels.instance }}"

      - alert: SwarmNetworkDrift
        expr: increase(swarm_node_network_repaired_total[15m]) > 10
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Another program keeps changing the networks of swarmd on {{ $labels.instance }}
          runbook: "On the node: nft monitor"

      - alert: SwarmBackupFailed
        expr: increase(swarm_backups_total{result="failed"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: A scheduled backup on {{ $labels.instance }} has failed
          runbook: "On the node: journalctl -u swarmd --grep backup"

      - alert: SwarmHealthUnknown
        expr: swarm_health_unknown > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot make all its checks, so other alerts may be missing"
          runbook: "On the node: swarm doctor"

      - alert: SwarmOffsiteCopyFailed
        expr: max by (code) (swarm_health_findings{code=~"offsite-.*"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The off-site copies of the backups need attention: {{ $labels.code }}"
          runbook: "On a manager: swarm backup offsite show"

      - alert: SwarmVolumeBackupFailed
        expr: max by (code, name) (swarm_health_findings{code=~"volume-backup-(failed|overdue)|restore-unfinished"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The backups of the volumes of {{ $labels.name }} need attention: {{ $labels.code }}"
          runbook: "On a manager: swarm doctor"

      - alert: SwarmRestoreDrillFailed
        expr: max by (code, name) (swarm_health_findings{code=~"volume-drill-(failed|overdue)"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The backups of {{ $labels.name }} are not known to restore: {{ $labels.code }}"
          runbook: "On a manager: swarm doctor"
