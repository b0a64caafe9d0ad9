# Tells Grafana where compose.yaml mounts the dashboards.
apiVersion: 1
providers:
  - name: assent
    folder: Assent
    type: file
    options:
      path: /etc/grafana/assent
