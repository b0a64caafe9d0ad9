# kubectl apply -f deploy/kubernetes/namespace.yaml
# openssl rand -hex 32 | tr -d '\n' | kubectl -n assent create secret generic assent-cluster --from-file=secret=/dev/stdin
# kubectl apply -k deploy/kubernetes
#
# The settings contain the namespace, the names and the number of the pods. So do not change these with kustomize, but make
# your own manifests with `helm template`. ../helm/assent/README.md says how to run the cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - assent.yaml
images:
  - name: assent
    newName: assent # No image is published. Name the one in your registry here.
