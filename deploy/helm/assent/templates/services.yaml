# For applications. Includes only ready pods.
apiVersion: v1
kind: Service
{{ include "assent.metadata" (list . "") }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "assent.nodeLabels" . | nindent 4 }}
  ports:
    - { name: http, port: {{ .Values.ports.http }}, targetPort: http }
    - { name: grpc, port: {{ .Values.ports.grpc }}, targetPort: grpc }
---
# Gives each pod a stable DNS name. Nodes must find each other before any can be ready.
apiVersion: v1
kind: Service
{{ include "assent.metadata" (list . "-peers") }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "assent.nodeLabels" . | nindent 4 }}
  ports:
    - { name: peers, port: {{ .Values.ports.peers }}, targetPort: peers }
    - { name: monitoring, port: {{ .Values.ports.monitoring }}, targetPort: monitoring }
---
# For operators, who need the console most when no pod is ready.
apiVersion: v1
kind: Service
{{ include "assent.metadata" (list . "-admin") }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "assent.nodeLabels" . | nindent 4 }}
  ports:
    - { name: http, port: {{ .Values.ports.http }}, targetPort: http }
