# `npm run manifests` makes this file from deploy/helm/assent.
---
# Source: assent/templates/network-policy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: assent
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: assent
      app.kubernetes.io/instance: "assent"
      app.kubernetes.io/component: node
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{ port: 36791 }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: assent
              app.kubernetes.io/instance: "assent"
              app.kubernetes.io/component: node
    - ports: [{ port: 36792 }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: assent
              app.kubernetes.io/instance: "assent"
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
    - ports: [{ port: 36789 }, { port: 36790 }]
      from:
        - podSelector: {}
  egress:
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    - ports: [{ port: 36791 }]
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: assent
              app.kubernetes.io/instance: "assent"
              app.kubernetes.io/component: node
    - to:
      - namespaceSelector: {}
      - ipBlock:
          cidr: 0.0.0.0/0
          except:
          - 169.254.0.0/16
      - ipBlock:
          cidr: ::/0
          except:
          - fe80::/10
          - fd00:ec2::/32
---
# Source: assent/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: assent
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
spec:
  maxUnavailable: 1
  # Otherwise an unhealthy pod could block the drain of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: assent
      app.kubernetes.io/instance: "assent"
      app.kubernetes.io/component: node
---
# Source: assent/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: assent
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
data:
  node.yaml: |
    cluster:
      # Every pod is a seed, so there is no bootstrap while any pod has data or is unreachable.
      expect: 3
      seeds: assent-0.assent-peers.assent.svc.cluster.local:36791,assent-1.assent-peers.assent.svc.cluster.local:36791,assent-2.assent-peers.assent.svc.cluster.local:36791
    listen:
      grpcPort: 36790
      httpPort: 36789
      peerHost: 0.0.0.0
      peerPort: 36791
    node:
      dataDir: /var/lib/assent/data
    security:
      insecurePeers: true
    shutdown:
      drainDelayMs: 5000
      drainTimeoutMs: 10000
      handOverTimeoutMs: 2000
---
# Source: assent/templates/services.yaml
# For applications. Includes only ready pods.
apiVersion: v1
kind: Service
metadata:
  name: assent
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
    app.kubernetes.io/component: node
  ports:
    - { name: http, port: 36789, targetPort: http }
    - { name: grpc, port: 36790, targetPort: grpc }
---
# Source: assent/templates/services.yaml
# Gives each pod a stable DNS name. Nodes must find each other before any can be ready.
apiVersion: v1
kind: Service
metadata:
  name: assent-peers
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
    app.kubernetes.io/component: node
  ports:
    - { name: peers, port: 36791, targetPort: peers }
    - { name: monitoring, port: 36792, targetPort: monitoring }
---
# Source: assent/templates/services.yaml
# For operators, who need the console most when no pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: assent-admin
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
spec:
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
    app.kubernetes.io/component: node
  ports:
    - { name: http, port: 36789, targetPort: http }
---
# Source: assent/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: assent
  namespace: "assent"
  labels:
    app.kubernetes.io/name: assent
    app.kubernetes.io/instance: "assent"
    app.kubernetes.io/version: "0.11.0"
spec:
  # Remove a member from the cluster before you scale its pod away.
  replicas: 3
  serviceName: assent-peers
  # No pod is ready without a quorum, so pods must start in parallel.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: { partition: 0 }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels:
      app.kubernetes.io/name: assent
      app.kubernetes.io/instance: "assent"
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: assent
        app.kubernetes.io/name: assent
      annotations:
        checksum/settings: ec804c153af38b9cffd26ed3efdcc64d4ff2b325d408595f7a6ddc62db97cf56
    spec:
      automountServiceAccountToken: false
      # A Service named "http" or "grpc" would set HTTP_PORT or GRPC_PORT, which are settings of dtm.
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 80
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/component: node
                  app.kubernetes.io/instance: assent
                  app.kubernetes.io/name: assent
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: node
              app.kubernetes.io/instance: assent
              app.kubernetes.io/name: assent
      containers:
        - name: assent
          image: "assent:0.11.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          command: [assent-node, --config, /etc/assent/node.yaml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: ASSENT_LISTEN__ADVERTISED_ADDRESS
              value: $(POD_NAME).assent-peers.assent.svc.cluster.local:36791
            # The image sets this variable, which would override the file.
            - name: ASSENT_LISTEN__MONITORING_PORT
              value: "36792"
            # For the CLI in `kubectl exec`.
            - name: ASSENT_ENDPOINTS
              value: http://127.0.0.1:36789
            - name: ASSENT_CLUSTER__SECRET
              valueFrom:
                secretKeyRef: { name: "assent-cluster", key: "secret", optional: true }
          ports:
            - { name: grpc, containerPort: 36790 }
            - { name: http, containerPort: 36789 }
            - { name: monitoring, containerPort: 36792 }
            - { name: peers, containerPort: 36791 }
          # With /startupz, a node would be killed while it waits to bootstrap or join.
          startupProbe:
            httpGet: { path: /livez, port: monitoring }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /livez, port: monitoring }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: monitoring }
            periodSeconds: 3
            timeoutSeconds: 2
            failureThreshold: 2
          # New connections go on arriving for a while after a pod was deleted. This is also the pause between two restarts,
          # because evictions ignore minReadySeconds, and so do the rollouts of a Parallel set in many versions of Kubernetes.
          lifecycle:
            preStop: { sleep: { seconds: 30 } }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/assent }
            - { name: settings, mountPath: /etc/assent, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - { name: settings, configMap: { name: assent } }
        - { name: tmp, emptyDir: {} }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: "20Gi" } }
