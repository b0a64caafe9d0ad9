# A Prometheus configuration for Assent (docs/operations/monitoring.md).
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - assent.rules.yml

scrape_configs:
  - job_name: assent
    # These nodes have listen.monitoringPort: 36792. To scrape an HTTP port with TLS and tokens instead, add:
    #   scheme: https
    #   tls_config: { ca_file: /etc/prometheus/assent-authority.pem }
    #   authorization: { credentials_file: /etc/prometheus/assent-token }
    static_configs:
      # One entry per cluster. List every node, never a load balancer.
      - targets: ["10.0.0.1:36792", "10.0.0.2:36792", "10.0.0.3:36792"]
        labels: { assent_cluster: production }
