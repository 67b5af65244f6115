# Grafana provisioning: loads bellwether.json from the folder where Compose mounts it.
apiVersion: 1
providers:
  - name: bellwether
    type: file
    options: { path: /etc/grafana/dashboards }
