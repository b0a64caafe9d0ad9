{{- $secrets := include "assent.tlsSecrets" . | fromYaml -}}
{{- $name := include "assent.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "assent.metadata" (list . "") }}
    app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "assent.name" . }}-peers
  # No pod is ready without a quorum, so pods must start in parallel.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy.type }}
    {{- if eq .Values.updateStrategy.type "RollingUpdate" }}
    rollingUpdate: { partition: {{ .Values.updateStrategy.partition }} }
    {{- end }}
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  selector:
    matchLabels:
      {{- include "assent.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "assent.nodeLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "checksum/settings" (include "assent.settings" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "assent.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.maintenance | ternary 1 .Values.terminationGracePeriodSeconds }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "assent.nodeLabels" . | fromYaml)) }}
        podAntiAffinity:
          {{ .Values.spread.machines }}DuringSchedulingIgnoredDuringExecution:
            {{- eq .Values.spread.machines "required" | ternary $apart (dict "weight" 100 "podAffinityTerm" $apart) | list | toYaml | nindent 12 }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            {{- toYaml $apart.labelSelector | nindent 12 }}
      containers:
        - name: assent
          {{- include "assent.container" . | nindent 10 }}
          {{- if .Values.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          command: [assent-node, --config, /etc/assent/node.yaml]
          {{- end }}
          envFrom:
            {{- if include "assent.hasHooks" . }}
            - secretRef: { name: {{ $name }}-generated }
            {{- end }}
            # Once it exists, it forbids another bootstrap.
            - configMapRef: { name: {{ $name }}-bootstrapped, optional: true }
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: ASSENT_LISTEN__ADVERTISED_ADDRESS
              value: $(POD_NAME).{{ include "assent.peerDomain" . }}:{{ .Values.ports.peers }}
            # The image sets this variable, which would override the file.
            - name: ASSENT_LISTEN__MONITORING_PORT
              value: {{ quote .Values.ports.monitoring }}
            {{- $hasTls := and $secrets.api (ne (dig "tls" "apis" "" .Values.settings) "grpc") }}
            {{- if not (include "assent.isInExtraEnv" (list . "ASSENT_ENDPOINTS")) }}
            # For the CLI in `kubectl exec`. The Service answers for a pod that has no data.
            - name: ASSENT_ENDPOINTS
              value: {{ $hasTls | empty | ternary "http://127.0.0.1" "https://localhost" }}:{{ .Values.ports.http }},http{{ if $hasTls }}s{{ end }}://{{ $name }}.{{ .Release.Namespace }}.svc:{{ .Values.ports.http }}
            {{- end }}
            {{- if $hasTls }}
            - { name: ASSENT_CA, value: /etc/assent-tls/api/ca.crt }
            {{- end }}
            {{- if ne (include "assent.manage" .) "false" }}
            - { name: ASSENT_CLUSTER__MANAGE, value: "true" }
            {{- end }}
            {{- include "assent.clusterSecretEnv" . | nindent 12 }}
            {{- if not (dig "required" true (.Values.clusterSecret | default dict)) }}
            - { name: ASSENT_CLUSTER__REQUIRE_SECRET, value: "false" }
            {{- end }}
            {{- if .Values.adminToken.secretName }}
            {{- range list "ASSENT_SECURITY__ADMIN_TOKEN" "ASSENT_TOKEN" }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef: { name: {{ quote $.Values.adminToken.secretName }}, key: {{ quote $.Values.adminToken.key }} }
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- range $name, $port := .Values.ports }}
            - { name: {{ $name }}, containerPort: {{ $port }} }
            {{- end }}
          {{- if not .Values.maintenance }}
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
          {{- with .Values.preStopSeconds }}
          # New connections go on arriving for a while after a pod was deleted. This is also the pause between two restarts,
          # because evictions ignore minReadySeconds, and so do the rollouts of a Parallel set in many versions of Kubernetes.
          lifecycle:
            preStop: { sleep: { seconds: {{ . }} } }
          {{- end }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/assent }
            - { name: settings, mountPath: /etc/assent, readOnly: true }
            # `kubectl drain` and the cluster autoscaler would not evict a pod with an emptyDir.
            - { name: data, mountPath: /tmp, subPath: tmp }
            {{- range $use, $_ := $secrets }}
            - { name: tls-{{ $use }}, mountPath: /etc/assent-tls/{{ $use }}, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: settings, configMap: { name: {{ include "assent.name" . }} } }
        {{- range $use, $secret := $secrets }}
        # The mode is 0440: the files belong to root, and the node reads them by fsGroup.
        - { name: tls-{{ $use }}, secret: { secretName: {{ quote $secret }}, defaultMode: 288 } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [{{ .Values.storage.accessMode }}]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ quote .Values.storage.size }} } }
