# Scrapes the nodes of compose.yaml, which mounts the rules beside this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - assent.rules.yml

scrape_configs:
  - job_name: assent
    static_configs:
      - targets: ["node1:36792", "node2:36792", "node3:36792"]
        labels: { assent_cluster: compose }
