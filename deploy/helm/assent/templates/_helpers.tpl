{{- define "assent.name" -}}
{{ .Release.Name }}{{ if not (contains "assent" .Release.Name) }}-assent{{ end }}
{{- end }}

{{/* A pod's stable DNS name is its own name plus this suffix. */}}
{{- define "assent.peerDomain" -}}
{{ include "assent.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The names of the Services for clients and operators, separated by commas. */}}
{{- define "assent.serviceHosts" -}}
{{- $hosts := list }}
{{- range list "" "-admin" }}
{{- $name := print (include "assent.name" $) . }}
{{- $long := print $name "." $.Release.Namespace }}
{{- $hosts = concat $hosts (list $name $long (print $long ".svc") (print $long ".svc." $.Values.clusterDomain)) }}
{{- end }}
{{- join "," $hosts }}
{{- end }}

{{- define "assent.labels" -}}
app.kubernetes.io/name: assent
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "assent.nodeLabels" -}}
{{ include "assent.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the context and a suffix for the name. It ends with the labels, so that more can follow. */}}
{{- define "assent.metadata" -}}
metadata:
  name: {{ include "assent.name" (first .) }}{{ last . }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels:
    {{- include "assent.labels" (first .) | nindent 4 }}
{{- end }}

{{/* Takes the context and a number of pods. Their peer addresses, separated by commas. */}}
{{- define "assent.addresses" -}}
{{- $root := first . }}
{{- $addresses := list }}
{{- range until (int (last .)) }}
{{- $addresses = append $addresses (printf "%s-%d.%s:%v" (include "assent.name" $root) . (include "assent.peerDomain" $root) $root.Values.ports.peers) }}
{{- end }}
{{- join "," $addresses }}
{{- end }}

{{/* What the pods of the nodes and the pod of the test have in common. */}}
{{- define "assent.pod" -}}
automountServiceAccountToken: false
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{ include "assent.anyPod" . }}
{{- end }}

{{- define "assent.anyPod" -}}
# A Service named "http" or "grpc" would set HTTP_PORT or GRPC_PORT, which are settings of dtm.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- $optional := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- range $key, $value := set $optional "imagePullSecrets" .Values.image.pullSecrets }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "assent.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The Secrets of "api" and "peers", for those that have TLS. */}}
{{- define "assent.tlsSecrets" -}}
{{- range $use, $tls := .Values.tls }}
{{- if or $tls.secretName $tls.issuerRef }}
{{ $use }}: {{ $tls.secretName | default (printf "%s-%s-tls" (include "assent.name" $) $use) | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* All settings that a node with data reads. The pods are restarted when these change. */}}
{{- define "assent.settings" -}}
{{- $ports := .Values.ports }}
{{- $secrets := include "assent.tlsSecrets" . | fromYaml }}
{{- /* Use a subdirectory: the volume's root is owned by root and may contain lost+found. */}}
{{- $all := dict "node" (dict "dataDir" "/var/lib/assent/data") }}
{{- $_ := set $all "listen" (dict "peerHost" "0.0.0.0" "httpPort" $ports.http "grpcPort" $ports.grpc "peerPort" $ports.peers) }}
{{- if $secrets.api }}
{{- $_ = set $all "tls" (dict "certificatesFile" "/etc/assent-tls/api/tls.crt" "privateKeyFile" "/etc/assent-tls/api/tls.key") }}
{{- end }}
{{- if $secrets.peers }}
{{- $_ = set $all "peerTls" (dict "certificatesFile" "/etc/assent-tls/peers/tls.crt" "privateKeyFile" "/etc/assent-tls/peers/tls.key" "authoritiesFile" "/etc/assent-tls/peers/ca.crt") }}
{{- end }}
{{- if or (not $secrets.peers) (ne (dig "peerTls" "stage" "require" .Values.settings) "require") }}
{{- if not (dig "security" "insecurePeers" .Values.networkPolicy.enabled .Values.settings) }}
{{- fail "nothing protects the peer port: set tls.peers or networkPolicy.enabled, or settings.security.insecurePeers if you trust every pod" }}
{{- end }}
{{- $_ = set $all "security" (dict "insecurePeers" true) }}
{{- end }}
{{- $all = mergeOverwrite $all (deepCopy .Values.settings) }}
{{- with dig "security" "allowedHosts" "" $all }}
{{- $_ = set $all.security "allowedHosts" (print . "," (include "assent.serviceHosts" $)) }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{/* Not empty unless bootstrap is false. */}}
{{- define "assent.bootstraps" -}}
{{- if ne (toString .Values.bootstrap) "false" }}true{{ end -}}
{{- end }}

{{/* These have defaults of their own, because `helm upgrade --reuse-values` keeps the defaults of the old chart. */}}
{{- define "assent.hasHooks" -}}
{{- if dig "enabled" true (.Values.hooks | default dict) }}true{{ end -}}
{{- end }}

{{- define "assent.manage" -}}
{{ dig "manage" "auto" (.Values.membership | default dict) }}
{{- end }}

{{/* Takes the context and the name of a variable. Not empty if extraEnv sets it. */}}
{{- define "assent.isInExtraEnv" -}}
{{- range (first .).Values.extraEnv }}{{ if eq .name (last $) }}true{{ end }}{{ end -}}
{{- end }}

{{- define "assent.clusterSecretEnv" -}}
{{- $secret := .Values.clusterSecret | default dict -}}
- name: ASSENT_CLUSTER__SECRET
  valueFrom:
    secretKeyRef: { name: {{ $secret.secretName | default (print (include "assent.name" .) "-cluster") | quote }}, key: {{ $secret.key | default "secret" | quote }}, optional: {{ not $secret.secretName }} }
{{- end }}
