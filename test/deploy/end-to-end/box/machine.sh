#!/usr/bin/env bash
# machine.sh NAME NUMBER systemd|bare: runs as process 1 of new namespaces in a box, and prints its id in the box.
# The machine has the address 10.200.0.NUMBER, and an overlay over the Debian of install.sh.
set -euo pipefail
name="$1" number="$2" init="$3"
disk="/run/machines/$name"
read -r pid _ < /proc/self/stat

# /proc is still that of the box.
in_box() { nsenter --net=/proc/1/ns/net "$@"; }
in_box ip link delete "port$number" 2> /dev/null || true
in_box ip link add "port$number" master bridge0 up type veth peer name eth0 netns "/proc/$pid/ns/net"
ip link set lo up
ip link set eth0 address "02:00:00:00:00:$number" up
ip address add "10.200.0.$number/24" dev eth0
ip route add default via 10.200.0.1
hostname "$name"

mkdir -p "$disk"/{upper,work,root}
mount -t overlay overlay -o "userxattr,lowerdir=/run/shared/tools/debian,upperdir=$disk/upper,workdir=$disk/work" "$disk/root"
cd "$disk/root"
mount -t proc proc proc
# With a read-only /sys, systemd waits for no devices.
mount -t sysfs -o "$([[ "$init" == systemd ]] && echo ro || echo rw)" sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for folder in run dev; do mount -t tmpfs -o mode=755 tmpfs "$folder"; done
mkdir dev/{pts,shm} run/shared
mount --rbind /run/shared run/shared
for device in null zero full random urandom tty; do
  touch "dev/$device"
  mount --bind "/dev/$device" "dev/$device"
done
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
for stream in 0:stdin 1:stdout 2:stderr; do ln -s "/proc/self/fd/${stream%:*}" "dev/${stream#*:}"; done
# Container engines make overlays, which cannot be written to another overlay.
for folder in containerd docker kubelet; do
  mkdir -p "$disk/$folder" "var/lib/$folder"
  mount --bind "$disk/$folder" "var/lib/$folder"
done

if [[ ! -e "$disk/installed" ]]; then
  echo "$name" > etc/hostname
  echo 'nameserver 10.200.0.1' > etc/resolv.conf
  tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
  echo "10.200.0.$number $name" >> /run/hosts
  touch etc/hosts "$disk/installed"
  for unit in docker.{service,socket} containerd.service {console-getty,systemd-{modules-load,sysctl}}.service {getty,timers}.target \
    sys-kernel-{config,debug,tracing}.mount sys-fs-fuse-connections.mount dev-hugepages.mount; do
    ln -sf /dev/null "etc/systemd/system/$unit"
  done
fi
mount --bind /run/hosts etc/hosts

pivot_root . mnt
cd /
hash -r
umount --lazy /mnt
mount --make-rshared /
echo "$pid"
[[ "$init" == systemd ]] && exec env -i container=other /usr/lib/systemd/systemd &> /dev/null
sleep infinity &
wait
