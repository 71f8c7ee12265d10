# Scrapes every node of a swarm, and the tasks that ask for it. See docs/monitoring.md.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Each swarmd, after "swarm update --metrics-allow ADDRESS". Every manager knows all nodes.
  - job_name: swarmd
    dockerswarm_sd_configs:
      - host: unix:///run/swarm/swarm.sock
        role: nodes
        port: 9323
    relabel_configs:
      - source_labels: [__meta_dockerswarm_node_hostname]
        target_label: instance

  # Tasks of services with the label prometheus-job=NAME. Prometheus must be in one of their networks.
  - job_name: tasks
    dockerswarm_sd_configs:
      - host: unix:///run/swarm/swarm.sock
        role: tasks
    relabel_configs:
      - source_labels: [__meta_dockerswarm_task_desired_state]
        regex: running
        action: keep
      - source_labels: [__meta_dockerswarm_service_label_prometheus_job]
        regex: .+
        action: keep
      - source_labels: [__meta_dockerswarm_service_label_prometheus_job]
        target_label: job
