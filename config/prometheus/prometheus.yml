# Scrapes a Bellwether cluster. Use one job for each cluster: the alert rules group by job.
# See docs/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: bellwether
    # Beyond loopback, set `openProbes: true` on each node, or /metrics needs that node's token.
    static_configs:
      - targets: ["127.0.0.1:9099"] # list every node

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: ["127.0.0.1:9093"]
