# No image is published. Build the Dockerfile, and push it to your registry.
image:
  repository: assent
  tag: "" # empty: the version of the chart
  digest: "" # sha256:…
  pullPolicy: IfNotPresent
  pullSecrets: [] # [{ name: registry }]

# Change it here, not with `kubectl scale`: see "Scale" in README.md.
replicas: 3
allowEvenReplicas: false
membership:
  # Whether the cluster adds, replaces and removes members to match its pods. auto: a new cluster does, and an
  # existing one stays as it is.
  manage: auto
  # A ValidatingAdmissionPolicy that refuses `kubectl scale`. It needs cluster-wide rights to install.
  denyScale: false
# Two Jobs, with a Role each, generate the secrets, guard upgrades and record the bootstrap.
hooks:
  enabled: true
  # How long an upgrade waits until it is safe. Keep it below Helm's --timeout.
  timeoutSeconds: 240
# Lets an upgrade restart pods although the cluster tolerates no failure. Set it only for an upgrade that is the repair.
unsafeUpgrade: false
# Lets an upgrade delete pods that are not known to have been removed from the cluster.
unsafeScaleDown: false
# Whether the pods may bootstrap a cluster when all are empty. With the hooks, they do so only once.
bootstrap: true
# Stops the cluster: the pods keep their volumes, but run no node. See "Restore or recover" in README.md.
maintenance: false

# Member addresses contain this domain and the peer port, so neither can be changed later.
clusterDomain: cluster.local
ports: { http: 36789, grpc: 36790, peers: 36791, monitoring: 36792 }

# Any settings from docs/configuration.md. They go into a ConfigMap, so pass secrets in extraEnv.
settings:
  shutdown: # as numbers, because the chart adds them up
    drainDelayMs: 5000
    handOverTimeoutMs: 2000
    drainTimeoutMs: 10000

# A Secret with one token of at least 32 random characters, for security.adminToken. Without a name, a new release
# gets a generated token.
adminToken: { secretName: "", key: token }

# A Secret with at least 32 random characters, for cluster.secret. Without a name, NAME-cluster is used if it exists,
# and generated for a new release. `required` is cluster.requireSecret.
clusterSecret: { secretName: "", key: secret, required: true }

# For each, name a Secret with tls.crt, tls.key and ca.crt, or an issuer of cert-manager that fills all three.
tls:
  api:
    secretName: "" # its certificate needs the names localhost and NAME.NAMESPACE.svc for `kubectl exec … assent`
    issuerRef: {} # { kind: Issuer, name: internal }
    extraDnsNames: []
  # Any certificate for "assent-peer" from this CA gives full control of the cluster.
  peers:
    secretName: ""
    issuerRef: {}

# Immutable after installation. Use block storage, not a network file system.
storage:
  size: 20Gi
  className: ""
  accessMode: ReadWriteOnce # ReadWriteOncePod is safer, if your driver has it

# No CPU limit: a throttled leader looks dead to its peers.
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 2Gi }

updateStrategy: { type: RollingUpdate, partition: 0 }
# How long a terminating pod keeps serving. Proxies must remove its endpoint, and all nodes must
# resolve the new address of the previously restarted pod. CoreDNS caches for up to 30 s.
preStopSeconds: 30
terminationGracePeriodSeconds: 80

# Each is "required" or "preferred".
spread: { machines: required, zones: preferred }
nodeAffinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""
podLabels: {}
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

extraEnv: []
extraVolumes: []
extraVolumeMounts: []

service: { type: ClusterIP, annotations: {} }

networkPolicy:
  enabled: true
  # Who may reach the APIs and the console, and who may reach the metrics. Empty means nobody.
  clients:
    - podSelector: {}
  monitoring:
    - namespaceSelector:
        matchLabels: { kubernetes.io/metadata.name: monitoring }
  # Allowed egress besides peers and DNS: everything except cloud metadata services. For S3 credentials from EKS Pod
  # Identity, add 169.254.170.23/32, and for those of an instance role 169.254.169.254/32.
  egress:
    - to:
        - namespaceSelector: {}
        - ipBlock: { cidr: 0.0.0.0/0, except: [169.254.0.0/16] }
        - ipBlock: { cidr: "::/0", except: ["fe80::/10", "fd00:ec2::/32"] }

monitoring:
  clusterLabel: "" # the value of assent_cluster; empty: NAMESPACE/NAME
  serviceMonitor: { enabled: false, labels: {} }
  # The rules and the dashboards cover all clusters that a Prometheus sees, so turn them on in only one release.
  rules: { enabled: false, labels: {} }
  dashboards: { enabled: false, labels: { grafana_dashboard: "1" } }
