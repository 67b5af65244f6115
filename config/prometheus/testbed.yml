# Prometheus of the Compose profile monitoring. For your own machines, start from prometheus.yml.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: bellwether
    static_configs:
      - targets: [master-1:9099, master-2:9099, worker-1:9099, worker-2:9099, leecher-1:9099]

  # These names resolve only while the profile daemons runs, so its absence raises no alert.
  - job_name: bellwether-daemons
    dns_sd_configs:
      - { names: [kubo-1, kubo-2, kubo-3], type: A, port: 9099, refresh_interval: 10s }
    relabel_configs:
      - { source_labels: [__meta_dns_name], target_label: instance, replacement: "$1:9099" }
