apiVersion: v1
kind: ConfigMap
{{ include "assent.metadata" (list . "") }}
data:
  {{- if (include "assent.bootstraps" .) }}
  bootstrap: ""
  {{- end }}
  node.yaml: |
    cluster:
      {{- if (include "assent.bootstraps" .) }}
      # Every pod is a seed, so there is no bootstrap while any pod has data or is unreachable.
      expect: {{ .Values.replicas }}
      seeds: {{ include "assent.addresses" (list . .Values.replicas) }}
      # The ConfigMap NAME-bootstrapped withdraws this permission.
      bootstrapFile: /etc/assent/bootstrap
      {{- else }}
      join: true
      {{- end }}
    {{- include "assent.settings" . | nindent 4 }}
