# /etc/assent/node.yaml, the same on all three machines. docs/configuration.md lists all settings.
node:
  dataDir: /var/lib/assent/data
cluster:
  # List your machines here. To form the cluster, create the file `bootstrap` in dataDir on each
  # (docs/reference/deployment.md).
  expect: 3
  seeds: assent-1.example:36791,assent-2.example:36791,assent-3.example:36791
  # Put the output of `openssl rand -hex 32` here. The node does not start without it or peerTls.
  secret: ""
listen:
  # HTTP on 36789 and gRPC on 36790.
  host: 0.0.0.0
  # Port 36791. Only the other nodes may reach it.
  peerHost: 0.0.0.0
  # Health checks and metrics, without credentials.
  monitoringPort: 36792
security:
  # Clients on other machines need a token, unless you list their networks (docs/security.md).
  trustedNetworks: none
  # The node does not start until you either set up peerTls (docs/operations/certificates.md), or
  # confirm with `true` that the network between the nodes is trusted.
  insecurePeers: false
