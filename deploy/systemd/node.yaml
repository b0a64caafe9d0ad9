# /etc/assent/node.yaml, the same on all three machines. docs/configuration.md lists all settings.
node:
  dataDir: /var/lib/assent/data
cluster:
  # List your machines here. Once the cluster runs, replace both lines with `join: true`
  # (docs/deployment.md).
  expect: 3
  seeds: assent-1.example:36791,assent-2.example:36791,assent-3.example:36791
  # Put the output of `openssl rand -hex 32` here. Without it or peerTls, no machine can join later.
  secret: ""
listen:
  # HTTP on 36789 and gRPC on 36790. Only your services may reach them (docs/security.md).
  host: 0.0.0.0
  # Port 36791. Only the other nodes may reach it.
  peerHost: 0.0.0.0
  # Health checks and metrics, without credentials.
  monitoringPort: 36792
security:
  # The node does not start until you either set up peerTls (docs/operations/certificates.md), or
  # confirm with `true` that the network between the nodes is trusted.
  insecurePeers: false
