#!/usr/bin/env bash
# box.sh CGROUP TOOLS: makes a box, prints the id of its process 1, and removes everything when its input ends.
# Root in the box is an unprivileged user outside, its network has no route out, and its files are in memory.
set -euo pipefail
cgroup="$1" tools="$2"
FIRST_ID=1000000

inside() {
  local pid
  read -r pid _ < /proc/self/stat
  mount -t proc proc /proc
  mount -t tmpfs -o mode=755,size=12g tmpfs /run
  mkdir -p /run/{cgroup,machines,shared/tools}
  mount -t cgroup2 cgroup2 /run/cgroup
  mount --no-canonicalize --bind . /run/shared/tools
  mount -o remount,bind,ro /run/shared/tools
  echo '127.0.0.1 localhost' > /run/hosts
  # Only a cgroup without processes can have children with controllers.
  mkdir /run/cgroup/box
  echo $$ > /run/cgroup/box/cgroup.procs
  ip link set lo up
  ip link add bridge0 address 02:00:00:00:00:01 type bridge
  ip address add 10.200.0.1/24 dev bridge0
  ip link set bridge0 up
  echo 1 > /proc/sys/net/ipv4/ip_forward
  echo 0 | tee /proc/sys/net/ipv4/conf/{all,bridge0}/send_redirects > /dev/null
  echo "$pid"
  # When process 1 ends, the kernel kills all others.
  read -r _ || true
}

remove() {
  for _ in {1..100}; do
    find "$cgroup" -depth -type d -delete 2> /dev/null && return
    sleep 0.1
  done
  echo "cannot remove $cgroup" >&2
  exit 1
}

mkdir "$cgroup"
trap remove EXIT
chown -R "$FIRST_ID:$FIRST_ID" "$cgroup"

# A process cannot write such a map for itself, so another one holds the namespace.
coproc holder { exec unshare --user sh -c 'echo; read _'; }
read -r _ <&"${holder[0]}"
for map in uid_map gid_map; do echo "0 $FIRST_ID 70000" > "/proc/$holder_PID/$map"; done

cd "$tools"
(
  echo "$BASHPID" > "$cgroup/cgroup.procs"
  exec nsenter --user --target "$holder_PID" \
    unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child \
    bash -euo pipefail -c "$(declare -f inside); inside"
)
