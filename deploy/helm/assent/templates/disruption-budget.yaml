apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "assent.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  # Otherwise a broken pod could keep its machine from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "assent.nodeLabels" . | nindent 6 }}
