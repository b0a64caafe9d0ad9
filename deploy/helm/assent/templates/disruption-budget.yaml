apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "assent.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  # Otherwise an unhealthy pod could block the drain of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "assent.nodeLabels" . | nindent 6 }}
