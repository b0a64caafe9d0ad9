#!/usr/bin/env bash
# control-plane.sh DNS_TTL_SECONDS: starts etcd, the API server, its controllers and CoreDNS in a box.
set -euo pipefail
ttl="$1"
mkdir /run/control-plane
cd /run/control-plane
daemon() { "$@" < /dev/null &> "$1.log" & }

token="$(openssl rand -hex 16)"
echo "$token,admin,1,system:masters" > tokens
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=api \
  -addext subjectAltName=IP:10.200.0.1,IP:10.96.0.1 -keyout api.key -out api.crt 2> /dev/null
install -m 600 /dev/stdin "$KUBECONFIG" << END
clusters: [{ name: lab, cluster: { server: "https://10.200.0.1:6443", certificate-authority-data: $(base64 -w0 api.crt) } }]
users: [{ name: lab, user: { token: "$token" } }]
contexts: [{ name: lab, context: { cluster: lab, user: lab } }]
current-context: lab
END

daemon etcd --unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --listen-peer-urls http://127.0.0.1:2380
daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 10.200.0.1 --advertise-address 10.200.0.1 \
  --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC \
  --service-account-key-file api.key --service-account-signing-key-file api.key --service-account-issuer https://10.200.0.1:6443 \
  --service-cluster-ip-range 10.96.0.0/16 --kubelet-preferred-address-types InternalIP \
  --enable-admission-plugins OwnerReferencesPermissionEnforcement
until kubectl get --raw /readyz &> /dev/null; do
  kill -0 $! || { tail kube-apiserver.log; exit 1; }
  sleep 1
done
daemon kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file api.crt \
  --flex-volume-plugin-dir flex --pvclaimbinder-sync-period 2s
daemon kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0

# It forwards nothing.
cat > Corefile << END
. {
  bind 10.200.0.1
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG lab
    ttl $ttl
  }
  cache $ttl
}
END
daemon coredns

# Every machine can mount these volumes, so they follow a pod like cloud disks. Like those, they belong to root.
{
  echo '{ "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
    "metadata": { "name": "disk", "annotations": { "storageclass.kubernetes.io/is-default-class": "true" } },
    "allowVolumeExpansion": true }'
  for number in {1..60}; do
    mkdir -p "/run/shared/volumes/$number/lost+found"
    cat << END
{ "apiVersion": "v1", "kind": "PersistentVolume", "metadata": { "name": "volume-$number" }, "spec": {
  "storageClassName": "disk", "capacity": { "storage": "40Gi" }, "accessModes": ["ReadWriteOnce"],
  "local": { "path": "/run/shared/volumes/$number" }, "nodeAffinity": { "required": { "nodeSelectorTerms": [
    { "matchExpressions": [{ "key": "kubernetes.io/os", "operator": "Exists" }] }] } } } }
END
  done
} | kubectl create --validate=false -f -
