# `npm run manifests` makes this file from deploy/helm/assent.
---
# Source: assent/templates/jobs.yaml
# For a namespace that denies all egress. No selector can name the API server.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/component: record
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-record
  namespace: assent
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: record
      app.kubernetes.io/instance: assent
      app.kubernetes.io/name: assent
  policyTypes: [Ingress, Egress]
  egress: [{}]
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
    # The CLI in a pod that is not ready asks the others.
    - ports: [{ port: 36791 }, { port: 36789 }]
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
    - ports: [{ port: 36791 }, { port: 36789 }]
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
  # An absolute number stays right after `kubectl scale`, which changes the pods but not the voters.
  minAvailable: 2
  # Otherwise an unhealthy pod could block the drain of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: assent
      app.kubernetes.io/instance: "assent"
      app.kubernetes.io/component: node
---
# Source: assent/templates/jobs.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/component: record
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-record
  namespace: assent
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
  bootstrap: ""
  node.yaml: |
    cluster:
      # Every pod is a seed, so there is no bootstrap while any pod has data or is unreachable.
      expect: 3
      seeds: assent-0.assent-peers.assent.svc.cluster.local:36791,assent-1.assent-peers.assent.svc.cluster.local:36791,assent-2.assent-peers.assent.svc.cluster.local:36791
      # The ConfigMap NAME-bootstrapped withdraws this permission.
      bootstrapFile: /etc/assent/bootstrap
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
# Source: assent/templates/jobs.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/component: record
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-record
  namespace: assent
data:
  kubernetes.mts: |
    // The few calls to the Kubernetes API that the chart's Jobs make. They run in the image of the
    // nodes, which has Node but no kubectl.
    import { readFileSync } from 'node:fs';
    const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
    const CALL_TIMEOUT_MS = 30_000;
    /** The chart's maximum of `replicas`. */
    const PODS_MAX = 9;
    export interface Pod {
      readonly name: string;
      readonly ordinal: number;
      readonly hasStarted: boolean;
      /** False if it is terminating, and in maintenance, where it runs no node. */
      readonly isReady: boolean;
    }
    interface PodObject {
      readonly metadata: { readonly deletionTimestamp?: string };
      readonly spec: { readonly containers: readonly { name: string; readinessProbe?: object }[] };
      readonly status: {
        readonly phase: string;
        readonly conditions?: readonly { type: string; status: string }[];
      };
    }
    function urlOf(path: string): string {
      const { KUBERNETES_SERVICE_HOST: host = '', KUBERNETES_SERVICE_PORT: port } = process.env;
      const namespace = readFileSync(`${ACCOUNT}/namespace`, 'utf8');
      return `https://${host.includes(':') ? `[${host}]` : host}:${port ?? 443}/api/v1/namespaces/${namespace}/${path}`;
    }
    /** The kubelet renews the token. */
    function authorization(): { authorization: string } {
      return { authorization: `Bearer ${readFileSync(`${ACCOUNT}/token`, 'utf8')}` };
    }
    async function call(method: string, path: string, body?: object): Promise<unknown> {
      const response = await fetch(urlOf(path), {
        method,
        headers: { ...authorization(), 'content-type': 'application/apply-patch+yaml' },
        body: body === undefined ? null : JSON.stringify(body),
        signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
      });
      const text = await response.text();
      if (response.ok) return JSON.parse(text);
      if (response.status === 404 && method === 'GET') return undefined;
      throw new Error(`${method} ${path}: ${response.status} ${text}`);
    }
    /** Undefined: there is no such object. */
    export async function get<T>(path: string): Promise<T | undefined> {
      return (await call('GET', path)) as T | undefined;
    }
    /** Server-side apply, unlike a POST, lets a Role allow the creation of only this name. */
    export async function apply(
      kind: 'ConfigMap' | 'Secret',
      metadata: { readonly name: string; readonly ownerReferences?: readonly object[] },
      fields: object,
    ): Promise<void> {
      const path = `${kind.toLowerCase()}s/${metadata.name}?fieldManager=assent`;
      await call('PATCH', path, { apiVersion: 'v1', kind, metadata, ...fields });
      console.log(`created the ${kind} ${metadata.name}`);
    }
    /** By name, because the StatefulSet may be absent, and a Role cannot limit a list. */
    export async function podsOf(statefulSet: string): Promise<readonly Pod[]> {
      const found = Array.from({ length: PODS_MAX }, async (_, ordinal) => {
        const name = `${statefulSet}-${ordinal}`;
        const pod = await get<PodObject>(`pods/${name}`);
        if (pod === undefined) return [];
        const { phase, conditions = [] } = pod.status;
        const isReady =
          pod.metadata.deletionTimestamp === undefined &&
          pod.spec.containers.some((one) => one.name === 'assent' && one.readinessProbe) &&
          conditions.some(({ type, status }) => type === 'Ready' && status === 'True');
        return [{ name, ordinal, hasStarted: phase !== 'Pending', isReady }];
      });
      return (await Promise.all(found)).flat();
    }
    /** Like `kubectl exec`. Resolves with the output, and rejects unless the command ends with 0. */
    export async function exec(pod: Pod, command: readonly string[]): Promise<string> {
      const query = new URLSearchParams({ container: 'assent', stdout: 'true', stderr: 'true' });
      for (const word of command) query.append('command', word);
      const socket = new WebSocket(urlOf(`pods/${pod.name}/exec?${query.toString()}`), {
        protocols: ['v4.channel.k8s.io'],
        headers: authorization(),
      });
      socket.binaryType = 'arraybuffer';
      // The first byte of a message is its channel.
      const channels: Buffer[][] = [[], [], [], []];
      socket.addEventListener('message', ({ data }) => {
        const message = Buffer.from(data as ArrayBuffer);
        channels[message.readUInt8(0)]?.push(message.subarray(1));
      });
      await new Promise((resolve) => {
        for (const end of ['close', 'error']) socket.addEventListener(end, resolve);
        AbortSignal.timeout(CALL_TIMEOUT_MS).addEventListener('abort', resolve);
      });
      socket.close();
      const [, stdout = '', stderr = '', status = ''] = channels.map((pieces) =>
        Buffer.concat(pieces).toString(),
      );
      if (status.includes('"status":"Success"')) return stdout;
      const cause = (stdout + stderr).trim() || status || 'the exec was refused or interrupted';
      throw new Error(`"${command.slice(0, 3).join(' ')}" has failed in ${pod.name}: ${cause}`);
    }
  record.mts: |
    // Waits until the cluster exists, and records this in a ConfigMap that the pods read. They then never
    // bootstrap another, even if all volumes are lost.
    import { apply, get, podsOf } from './kubernetes.mts';
    import { retry } from './retry.mts';
    const [name = '', trust] = process.argv.slice(2);
    async function record(): Promise<void> {
      if ((await get(`configmaps/${name}-bootstrapped`)) !== undefined) return;
      if (!(await podsOf(name)).some(({ isReady }) => isReady)) throw new Error('no pod is ready');
      const settings = await get<{ metadata: { uid: string } }>(`configmaps/${name}`);
      // It goes with the release, so that a new one can bootstrap.
      const owner = { apiVersion: 'v1', kind: 'ConfigMap', name, uid: settings?.metadata.uid };
      const metadata = { name: `${name}-bootstrapped`, ownerReferences: [owner] };
      const data = { ASSENT_CLUSTER__EXPECT: '0', ASSENT_CLUSTER__JOIN: 'true' };
      await apply('ConfigMap', metadata, { data });
    }
    // Without either, an empty pod can be added only while it looks for its seeds. The upgrades that add a
    // secret change `trust`, and so run this again.
    const hasSecret = trust === 'secret' && Boolean(process.env['ASSENT_CLUSTER__SECRET']);
    if (trust === 'tls' || hasSecret) await retry(record, Infinity);
    else console.log('nothing is recorded, because the cluster needs neither a secret nor tls.peers');
  retry.mts: |
    // The loop of a Job.
    import { setTimeout as pause } from 'node:timers/promises';
    const PAUSE_MS = 2_000;
    /** Calls `attempt` until it does not throw, and logs each new reason. Exits with 1 when time is up. */
    export async function retry(attempt: () => Promise<void>, timeoutMs: number): Promise<void> {
      const endMs = performance.now() + timeoutMs;
      let logged = '';
      for (;;) {
        try {
          await attempt();
          return;
        } catch (error) {
          const { message, cause } = error as Error;
          const reason = cause instanceof Error ? `${message}: ${cause.message}` : message;
          if (performance.now() >= endMs) refuse(reason);
          if (reason !== logged) console.log(`waiting: ${reason}`);
          logged = reason;
        }
        await pause(PAUSE_MS);
      }
    }
    export function refuse(reason: string): never {
      console.log(`refused: ${reason}`);
      process.exit(1);
    }
---
# Source: assent/templates/jobs.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/component: record
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-record
  namespace: assent
rules:
- apiGroups:
  - ""
  resourceNames:
  - assent-0
  - assent-1
  - assent-2
  - assent-3
  - assent-4
  - assent-5
  - assent-6
  - assent-7
  - assent-8
  resources:
  - pods
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - assent
  resources:
  - configmaps
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - assent-bootstrapped
  resources:
  - configmaps
  verbs:
  - get
  - create
  - patch
---
# Source: assent/templates/jobs.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/component: record
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-record
  namespace: assent
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: assent-record }
subjects: [{ kind: ServiceAccount, name: assent-record, namespace: "assent" }]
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
    app.kubernetes.io/version: "1.0.0-rc.7"
spec:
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
          image: "assent:1.0.0-rc.7"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          command: [assent-node, --config, /etc/assent/node.yaml]
          envFrom:
            - secretRef: { name: assent-generated }
            # Once it exists, it forbids another bootstrap.
            - configMapRef: { name: assent-bootstrapped, optional: true }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: ASSENT_LISTEN__ADVERTISED_ADDRESS
              value: $(POD_NAME).assent-peers.assent.svc.cluster.local:36791
            # The image sets this variable, which would override the file.
            - name: ASSENT_LISTEN__MONITORING_PORT
              value: "36792"
            # For the CLI in `kubectl exec`. The Service answers for a pod that has no data.
            - name: ASSENT_ENDPOINTS
              value: http://127.0.0.1:36789,http://assent.assent.svc:36789
            - { name: ASSENT_CLUSTER__MANAGE, value: "true" }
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
            # `kubectl drain` and the cluster autoscaler would not evict a pod with an emptyDir.
            - { name: data, mountPath: /tmp, subPath: tmp }
      volumes:
        - { name: settings, configMap: { name: assent } }
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: "20Gi" } }
---
# Source: assent/templates/jobs.yaml
apiVersion: batch/v1
kind: Job
metadata:
  labels:
    app.kubernetes.io/component: record
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-record-21ec9157
  namespace: assent
spec:
  backoffLimit: 20
  template:
    metadata:
      # A mesh's sidecar would keep the Job from ending.
      labels:
        app.kubernetes.io/component: record
        app.kubernetes.io/instance: assent
        app.kubernetes.io/name: assent
        sidecar.istio.io/inject: "false"
      annotations: { linkerd.io/inject: disabled }
    spec:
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
      serviceAccountName: assent-record
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: record
          image: "assent:1.0.0-rc.7"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          command: ["node","--no-warnings","/job/record.mts","assent","secret"]
          env:
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
            - name: ASSENT_CLUSTER__SECRET
              valueFrom:
                secretKeyRef: { name: "assent-cluster", key: "secret", optional: true }
          envFrom: [{"secretRef":{"name":"assent-generated"}}]
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts: [{ name: job, mountPath: /job, readOnly: true }]
      volumes: [{ name: job, configMap: { name: assent-record } }]
---
# Source: assent/templates/jobs.yaml
# For a namespace that denies all egress. No selector can name the API server.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  labels:
    app.kubernetes.io/component: prepare
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-prepare
  namespace: assent
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: prepare
      app.kubernetes.io/instance: assent
      app.kubernetes.io/name: assent
  policyTypes: [Ingress, Egress]
  egress: [{}]
---
# Source: assent/templates/jobs.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  labels:
    app.kubernetes.io/component: prepare
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-prepare
  namespace: assent
---
# Source: assent/templates/jobs.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  labels:
    app.kubernetes.io/component: prepare
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-prepare
  namespace: assent
data:
  kubernetes.mts: |
    // The few calls to the Kubernetes API that the chart's Jobs make. They run in the image of the
    // nodes, which has Node but no kubectl.
    import { readFileSync } from 'node:fs';
    const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
    const CALL_TIMEOUT_MS = 30_000;
    /** The chart's maximum of `replicas`. */
    const PODS_MAX = 9;
    export interface Pod {
      readonly name: string;
      readonly ordinal: number;
      readonly hasStarted: boolean;
      /** False if it is terminating, and in maintenance, where it runs no node. */
      readonly isReady: boolean;
    }
    interface PodObject {
      readonly metadata: { readonly deletionTimestamp?: string };
      readonly spec: { readonly containers: readonly { name: string; readinessProbe?: object }[] };
      readonly status: {
        readonly phase: string;
        readonly conditions?: readonly { type: string; status: string }[];
      };
    }
    function urlOf(path: string): string {
      const { KUBERNETES_SERVICE_HOST: host = '', KUBERNETES_SERVICE_PORT: port } = process.env;
      const namespace = readFileSync(`${ACCOUNT}/namespace`, 'utf8');
      return `https://${host.includes(':') ? `[${host}]` : host}:${port ?? 443}/api/v1/namespaces/${namespace}/${path}`;
    }
    /** The kubelet renews the token. */
    function authorization(): { authorization: string } {
      return { authorization: `Bearer ${readFileSync(`${ACCOUNT}/token`, 'utf8')}` };
    }
    async function call(method: string, path: string, body?: object): Promise<unknown> {
      const response = await fetch(urlOf(path), {
        method,
        headers: { ...authorization(), 'content-type': 'application/apply-patch+yaml' },
        body: body === undefined ? null : JSON.stringify(body),
        signal: AbortSignal.timeout(CALL_TIMEOUT_MS),
      });
      const text = await response.text();
      if (response.ok) return JSON.parse(text);
      if (response.status === 404 && method === 'GET') return undefined;
      throw new Error(`${method} ${path}: ${response.status} ${text}`);
    }
    /** Undefined: there is no such object. */
    export async function get<T>(path: string): Promise<T | undefined> {
      return (await call('GET', path)) as T | undefined;
    }
    /** Server-side apply, unlike a POST, lets a Role allow the creation of only this name. */
    export async function apply(
      kind: 'ConfigMap' | 'Secret',
      metadata: { readonly name: string; readonly ownerReferences?: readonly object[] },
      fields: object,
    ): Promise<void> {
      const path = `${kind.toLowerCase()}s/${metadata.name}?fieldManager=assent`;
      await call('PATCH', path, { apiVersion: 'v1', kind, metadata, ...fields });
      console.log(`created the ${kind} ${metadata.name}`);
    }
    /** By name, because the StatefulSet may be absent, and a Role cannot limit a list. */
    export async function podsOf(statefulSet: string): Promise<readonly Pod[]> {
      const found = Array.from({ length: PODS_MAX }, async (_, ordinal) => {
        const name = `${statefulSet}-${ordinal}`;
        const pod = await get<PodObject>(`pods/${name}`);
        if (pod === undefined) return [];
        const { phase, conditions = [] } = pod.status;
        const isReady =
          pod.metadata.deletionTimestamp === undefined &&
          pod.spec.containers.some((one) => one.name === 'assent' && one.readinessProbe) &&
          conditions.some(({ type, status }) => type === 'Ready' && status === 'True');
        return [{ name, ordinal, hasStarted: phase !== 'Pending', isReady }];
      });
      return (await Promise.all(found)).flat();
    }
    /** Like `kubectl exec`. Resolves with the output, and rejects unless the command ends with 0. */
    export async function exec(pod: Pod, command: readonly string[]): Promise<string> {
      const query = new URLSearchParams({ container: 'assent', stdout: 'true', stderr: 'true' });
      for (const word of command) query.append('command', word);
      const socket = new WebSocket(urlOf(`pods/${pod.name}/exec?${query.toString()}`), {
        protocols: ['v4.channel.k8s.io'],
        headers: authorization(),
      });
      socket.binaryType = 'arraybuffer';
      // The first byte of a message is its channel.
      const channels: Buffer[][] = [[], [], [], []];
      socket.addEventListener('message', ({ data }) => {
        const message = Buffer.from(data as ArrayBuffer);
        channels[message.readUInt8(0)]?.push(message.subarray(1));
      });
      await new Promise((resolve) => {
        for (const end of ['close', 'error']) socket.addEventListener(end, resolve);
        AbortSignal.timeout(CALL_TIMEOUT_MS).addEventListener('abort', resolve);
      });
      socket.close();
      const [, stdout = '', stderr = '', status = ''] = channels.map((pieces) =>
        Buffer.concat(pieces).toString(),
      );
      if (status.includes('"status":"Success"')) return stdout;
      const cause = (stdout + stderr).trim() || status || 'the exec was refused or interrupted';
      throw new Error(`"${command.slice(0, 3).join(' ')}" has failed in ${pod.name}: ${cause}`);
    }
  plan.mts: |
    // Decides what must happen before Helm may change the pods. Pure.
    //
    // Invariants
    //   - No pod is scaled away while it may be a member.
    //   - A rollout starts only if the cluster survives the restart of the first pod that it stops.
    //   - The declared list changes only when nothing stands in the way of the upgrade.
    /** From the values that are about to be applied. */
    export interface DesiredState {
      /** The peer address of each possible pod, by ordinal. */
      readonly addresses: readonly string[];
      readonly replicas: number;
      readonly manage: boolean | 'auto';
      readonly guardsRollout: boolean;
      readonly guardsScaleDown: boolean;
    }
    interface Member {
      readonly address?: string;
      readonly role: string;
      readonly state: string;
    }
    export interface Cluster {
      readonly tolerance: number;
      readonly members: readonly Member[];
      /** Empty: it is not managed. */
      readonly declared: readonly string[];
    }
    type Pods = readonly { readonly ordinal: number; readonly isReady: boolean }[];
    export type Step =
      | { readonly kind: 'proceed' | 'declare' | 'unmanage' }
      | { readonly kind: 'wait' | 'refuse'; readonly reason: string };
    const FORCE_ROLLOUT = 'If this upgrade is the repair, set unsafeUpgrade';
    const FORCE_SCALE_DOWN = 'If `assent member list` does not have it, set unsafeScaleDown';
    export function nextStep(desired: DesiredState, pods: Pods, cluster: Cluster): Step {
      const isManaged = cluster.declared.length > 0;
      const manages = desired.manage === 'auto' ? isManaged : desired.manage;
      if (isManaged && !manages) return { kind: 'unmanage' };
      const staying = desired.addresses.slice(0, desired.replicas);
      const mustDeclare = manages && staying.toSorted().join() !== cluster.declared.toSorted().join();
      const { unhealthy, tolerance } = healthOf(desired, pods, cluster);
      const leaving = cluster.members.find(
        ({ address = '' }) => desired.addresses.indexOf(address) >= desired.replicas,
      );
      if (leaving !== undefined && desired.guardsScaleDown) {
        const isMember = `${leaving.address ?? ''} is still a member`;
        if (!manages) {
          const reason = `${isMember}: run \`assent member remove\` first, or set membership.manage`;
          return { kind: 'refuse', reason };
        }
        if (!mustDeclare) return { kind: 'wait', reason: isMember };
        const needed = unhealthy.filter(({ address = '' }) => staying.includes(address));
        if (needed.length === 0) return { kind: 'declare' };
        return { kind: 'wait', reason: `the members that stay must be healthy: ${statesOf(needed)}` };
      }
      // A rollout begins with the last pod, and waits for it. So a broken release can be rolled back.
      const isOnlyLastDown =
        unhealthy.length > 0 &&
        unhealthy.every(({ address }) => address === staying.at(-1)) &&
        !pods.some(({ ordinal, isReady }) => isReady && ordinal === desired.replicas - 1);
      if (desired.guardsRollout && tolerance < 1 && !isOnlyLastDown) {
        const why = statesOf(unhealthy) || 'it has too few voters';
        const reason = `the cluster would not survive a restart: ${why}. ${FORCE_ROLLOUT}`;
        return { kind: 'wait', reason };
      }
      return { kind: mustDeclare ? 'declare' : 'proceed' };
    }
    /** For a cluster that cannot be asked: it is new, down or in maintenance, or wants other credentials. */
    export function blindStep(desired: DesiredState, pods: Pods, problem: string): Step {
      const last = pods.at(-1)?.ordinal ?? -1;
      if (last >= desired.replicas && desired.guardsScaleDown) {
        const pod = desired.addresses[last] ?? '';
        return { kind: 'wait', reason: `${pod} may be a member (${problem}). ${FORCE_SCALE_DOWN}` };
      }
      const ready = pods.filter(({ isReady }) => isReady).length;
      // Without a ready pod, an upgrade can stop nothing, and is likely to be the repair.
      if (!desired.guardsRollout || ready === 0) return { kind: 'proceed' };
      if (ready >= desired.replicas && desired.manage === 'auto') return { kind: 'proceed' };
      return { kind: 'wait', reason: `${problem}. ${FORCE_ROLLOUT}` };
    }
    /** A terminating pod still serves for a while, but its member is as good as down. */
    function healthOf({ addresses }: DesiredState, pods: Pods, { members, tolerance }: Cluster) {
      const works = ({ state }: Member): boolean => state === 'well';
      const unready = pods.filter(({ isReady }) => !isReady).map(({ ordinal }) => addresses[ordinal]);
      const doomed = members.filter((member) => works(member) && unready.includes(member.address));
      return {
        tolerance: tolerance - doomed.filter(({ role }) => role === 'voter').length,
        unhealthy: [
          ...members.filter((member) => !works(member)),
          ...doomed.map((member) => ({ ...member, state: 'not ready' })),
        ],
      };
    }
    function statesOf(members: readonly Member[]): string {
      return members.map(({ address = '', state }) => `${address} is ${state}`).join(', ');
    }
  prepare.mts: |
    // The hook before every install, upgrade and rollback. It generates the secrets of a new release, and
    // holds the change back until it is safe (plan.mts).
    //
    // It runs the CLI in a ready pod. That pod has the token, the certificates and the ports of the
    // running release, which the new values may be about to change.
    import { randomBytes } from 'node:crypto';
    import { apply, exec, get, type Pod, podsOf } from './kubernetes.mts';
    import { blindStep, type Cluster, type DesiredState, nextStep } from './plan.mts';
    import { refuse, retry } from './retry.mts';
    interface Input extends DesiredState {
      readonly name: string;
      readonly timeoutSeconds: number;
      /** Empty if the values name a Secret. */
      readonly clusterSecretKey: string;
      readonly generatesToken: boolean;
    }
    const input = JSON.parse(process.argv[2] ?? '') as Input;
    const { name } = input;
    /** Only while no node runs: one that restarted with a first cluster secret would refuse the others. */
    async function generateSecrets(pods: readonly Pod[]): Promise<void> {
      const isNew = !pods.some(({ hasStarted }) => hasStarted);
      const key = input.clusterSecretKey;
      if (isNew && key !== '' && (await get(`secrets/${name}-cluster`)) === undefined) {
        const stringData = { [key]: randomBytes(32).toString('hex') };
        await apply('Secret', { name: `${name}-cluster` }, { stringData });
      }
      // This one comes last, because the pods wait for it where hooks are applied together with them.
      const generated = await get<{ data?: object }>(`secrets/${name}-generated`);
      const needsToken = isNew && input.generatesToken && generated?.data === undefined;
      if (generated !== undefined && !needsToken) return;
      const token = randomBytes(32).toString('hex');
      const stringData = needsToken ? { ASSENT_SECURITY__ADMIN_TOKEN: token, ASSENT_TOKEN: token } : {};
      await apply('Secret', { name: `${name}-generated` }, { stringData });
    }
    async function member<T>(pod: Pod, ...args: string[]): Promise<T> {
      return JSON.parse(await exec(pod, ['assent', 'member', ...args, '--json'])) as T;
    }
    async function clusterSeenBy(pod: Pod): Promise<Cluster> {
      const cluster = await member<Omit<Cluster, 'declared'>>(pod, 'list');
      const { addresses } = await member<{ addresses: string[] }>(pod, 'status');
      return { ...cluster, declared: addresses };
    }
    /** Rejects with the reason while the change has to wait. */
    async function prepare(): Promise<void> {
      const pods = await podsOf(name);
      await generateSecrets(pods);
      const pod = pods.find(({ isReady }) => isReady);
      const cluster = pod ? await clusterSeenBy(pod).catch(String) : 'no pod is ready';
      const step =
        typeof cluster === 'string' ? blindStep(input, pods, cluster) : nextStep(input, pods, cluster);
      if (step.kind === 'refuse') refuse(step.reason);
      if (step.kind === 'wait') throw new Error(step.reason);
      if (step.kind === 'proceed' || pod === undefined) return;
      const staying = input.addresses.slice(0, input.replicas);
      const change = step.kind === 'declare' ? ['apply', ...staying, '--until=declared'] : ['unmanage'];
      await member(pod, ...change, '--yes', '--reason=the values of the chart');
      throw new Error(`for the effect of: assent member ${change.join(' ')}`);
    }
    await retry(prepare, 1_000 * input.timeoutSeconds);
    console.log('the release may change');
    // An exec that has timed out may still hold its socket.
    process.exit(0);
  retry.mts: |
    // The loop of a Job.
    import { setTimeout as pause } from 'node:timers/promises';
    const PAUSE_MS = 2_000;
    /** Calls `attempt` until it does not throw, and logs each new reason. Exits with 1 when time is up. */
    export async function retry(attempt: () => Promise<void>, timeoutMs: number): Promise<void> {
      const endMs = performance.now() + timeoutMs;
      let logged = '';
      for (;;) {
        try {
          await attempt();
          return;
        } catch (error) {
          const { message, cause } = error as Error;
          const reason = cause instanceof Error ? `${message}: ${cause.message}` : message;
          if (performance.now() >= endMs) refuse(reason);
          if (reason !== logged) console.log(`waiting: ${reason}`);
          logged = reason;
        }
        await pause(PAUSE_MS);
      }
    }
    export function refuse(reason: string): never {
      console.log(`refused: ${reason}`);
      process.exit(1);
    }
---
# Source: assent/templates/jobs.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  labels:
    app.kubernetes.io/component: prepare
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-prepare
  namespace: assent
rules:
- apiGroups:
  - ""
  resourceNames:
  - assent-0
  - assent-1
  - assent-2
  - assent-3
  - assent-4
  - assent-5
  - assent-6
  - assent-7
  - assent-8
  resources:
  - pods
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - assent-0
  - assent-1
  - assent-2
  - assent-3
  - assent-4
  - assent-5
  - assent-6
  - assent-7
  - assent-8
  resources:
  - pods/exec
  verbs:
  - get
  - create
- apiGroups:
  - ""
  resourceNames:
  - assent-cluster
  - assent-generated
  resources:
  - secrets
  verbs:
  - get
  - create
  - patch
---
# Source: assent/templates/jobs.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  labels:
    app.kubernetes.io/component: prepare
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-prepare
  namespace: assent
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: assent-prepare }
subjects: [{ kind: ServiceAccount, name: assent-prepare, namespace: "assent" }]
---
# Source: assent/templates/jobs.yaml
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    helm.sh/hook-weight: "1"
  labels:
    app.kubernetes.io/component: prepare
    app.kubernetes.io/instance: assent
    app.kubernetes.io/name: assent
  name: assent-prepare
  namespace: assent
spec:
  activeDeadlineSeconds: 540
  backoffLimit: 0
  template:
    metadata:
      # A mesh's sidecar would keep the Job from ending.
      labels:
        app.kubernetes.io/component: prepare
        app.kubernetes.io/instance: assent
        app.kubernetes.io/name: assent
        sidecar.istio.io/inject: "false"
      annotations: { linkerd.io/inject: disabled }
    spec:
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
      serviceAccountName: assent-prepare
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: prepare
          image: "assent:1.0.0-rc.7"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          command: ["node","--no-warnings","/job/prepare.mts","{\"addresses\":[\"assent-0.assent-peers.assent.svc.cluster.local:36791\",\"assent-1.assent-peers.assent.svc.cluster.local:36791\",\"assent-2.assent-peers.assent.svc.cluster.local:36791\",\"assent-3.assent-peers.assent.svc.cluster.local:36791\",\"assent-4.assent-peers.assent.svc.cluster.local:36791\",\"assent-5.assent-peers.assent.svc.cluster.local:36791\",\"assent-6.assent-peers.assent.svc.cluster.local:36791\",\"assent-7.assent-peers.assent.svc.cluster.local:36791\",\"assent-8.assent-peers.assent.svc.cluster.local:36791\"],\"clusterSecretKey\":\"secret\",\"generatesToken\":true,\"guardsRollout\":true,\"guardsScaleDown\":true,\"manage\":\"auto\",\"name\":\"assent\",\"replicas\":3,\"timeoutSeconds\":240}"]
          env:
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts: [{ name: job, mountPath: /job, readOnly: true }]
      volumes: [{ name: job, configMap: { name: assent-prepare } }]
