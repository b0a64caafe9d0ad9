# Three nodes on one machine, with Prometheus and Grafana. README.md says how to start them.
name: assent

x-confined: &confined
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: { driver: json-file, options: { max-size: 20m, max-file: "5" } }

x-node: &node
  <<: *confined
  # node1 builds it. Never pull it: an image of this name in a registry is not ours.
  image: assent:local
  pull_policy: never
  read_only: true
  # `assent-node data` needs it to read a data directory.
  tmpfs: [/tmp]
  stop_grace_period: 60s
  extra_hosts: ["host.docker.internal:host-gateway"]
  # Compose does not restart unhealthy containers, and `up --wait` should wait for a leader.
  healthcheck:
    test: [CMD, assent-probe, /readyz]
    interval: 2s
    # A slow machine needs this long to bootstrap, or to replace a node that has lost its volume.
    start_period: 5m
  environment:
    ASSENT_CLUSTER__EXPECT: "3"
    ASSENT_CLUSTER__SEEDS: node1:36791,node2:36791,node3:36791
    ASSENT_CLUSTER__MANAGE: "true"
    ASSENT_CLUSTER__SECRET: ${ASSENT_CLUSTER_SECRET:?make one as README.md shows}
    ASSENT_LISTEN__HOST: 0.0.0.0
    ASSENT_LISTEN__PEER_HOST: 0.0.0.0
    ASSENT_SECURITY__INSECURE_PEERS: "true"
    # Prevents DNS rebinding: a web page could otherwise read transactions through the published
    # ports.
    ASSENT_SECURITY__ALLOWED_HOSTS: node1,node2,node3,host.docker.internal
    # Requests through a published port are not local, so they need a token or a trusted network.
    ASSENT_SECURITY__TRUSTED_NETWORKS: ${TRUSTED_NETWORKS:-none}
    ASSENT_SECURITY__ADMIN_TOKEN: ${ASSENT_TOKEN:?make one as README.md shows}

services:
  node1:
    <<: *node
    build: ../..
    command: [--listen.advertisedAddress, "node1:36791"]
    ports: ["127.0.0.1:36789:36789", "127.0.0.1:36790:36790"]
    volumes: ["node1:/var/lib/assent"]

  node2:
    <<: *node
    command: [--listen.advertisedAddress, "node2:36791"]
    ports: ["127.0.0.1:36799:36789", "127.0.0.1:36800:36790"]
    volumes: ["node2:/var/lib/assent"]

  node3:
    <<: *node
    command: [--listen.advertisedAddress, "node3:36791"]
    ports: ["127.0.0.1:36809:36789", "127.0.0.1:36810:36790"]
    volumes: ["node3:/var/lib/assent"]

  prometheus:
    <<: *confined
    image: docker.io/prom/prometheus:v3.5.0
    read_only: true
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/assent.rules.yml:/etc/prometheus/assent.rules.yml:ro
      - prometheus:/prometheus

  grafana:
    <<: *confined
    image: docker.io/grafana/grafana:12.1.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?make one as README.md shows}
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/assent/assent-overview.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/assent.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/assent.yml:ro
      - ../grafana:/etc/grafana/assent:ro
      - grafana:/var/lib/grafana

volumes:
  node1:
  node2:
  node3:
  prometheus:
  grafana:
