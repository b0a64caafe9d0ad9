#!/usr/bin/env bash
# worker.sh NUMBER: starts containerd, a kubelet and kube-proxy on the machine 10.200.0.NUMBER. Its pods are in 10.244.NUMBER.0/24.
set -euo pipefail
number="$1"
daemon() { "$@" < /dev/null &> "/var/log/$1.log" & }

echo 1 > /proc/sys/net/ipv4/ip_forward
mkdir -p /etc/cni/net.d /etc/containerd
cat > /etc/cni/net.d/pods.conflist << END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [
  { "type": "ptp", "ipam": { "type": "host-local", "subnet": "10.244.$number.0/24", "routes": [{ "dst": "0.0.0.0/0" }] } }] }
END
# The box has no cgroup controllers, and no right to the host's kernel settings.
cat > /etc/containerd/config.toml << END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:latest"
  disable_cgroup = true
  disable_apparmor = true
  disable_hugetlb_controller = true
  restrict_oom_score_adj = true
  cni = { bin_dir = "/usr/lib/cni" }
END
cat > /etc/kubelet.yaml << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: { KubeletInUserNamespace: true }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
localStorageCapacityIsolation: false
evictionHard: { nodefs.available: 0% }
imageGCHighThresholdPercent: 100
clusterDNS: [10.200.0.1]
clusterDomain: cluster.local
resolvConf: ""
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
END
cat > /etc/kube-proxy.yaml << END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
featureGates: { KubeletInUserNamespace: true }
mode: nftables
clusterCIDR: 10.244.0.0/16
clientConnection: { kubeconfig: $KUBECONFIG }
conntrack: { maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s }
END

daemon containerd
timeout 120 sh -c 'until test -S /run/containerd/containerd.sock; do sleep 0.1; done'
daemon kubelet --config /etc/kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.200.0.$number" --housekeeping-interval 60s \
  --node-labels "topology.kubernetes.io/zone=zone-$((number % 3))"
daemon kube-proxy --config /etc/kube-proxy.yaml
