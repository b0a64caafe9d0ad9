# Deleting the namespace deletes the volumes too, and so does `kubectl delete -k`.
apiVersion: v1
kind: Namespace
metadata:
  name: assent
  labels:
    pod-security.kubernetes.io/enforce: restricted
