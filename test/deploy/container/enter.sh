#!/usr/bin/env bash
# Runs a command in the folder ROOT as a container engine would. It must be started in new namespaces for mounts and processes.
# The /usr of this machine stands in for the base image. With a VOLUME (folder:place), all else is read-only.
set -euo pipefail
root="$1" node="$2" user="$3" workdir="$4" volume="$5"
shift 5
mount --bind "$root" "$root"
mount --bind -o ro /usr "$root/usr"
mount --bind "$root/.local" "$root/usr/local"
mount --bind -o ro "$node" "$root/usr/local/bin/node"
mount --bind /dev/null "$root/dev/null"
mount -t proc proc "$root/proc"
if [[ -n "$volume" ]]; then
  mount --bind "${volume%:*}" "$root${volume#*:}"
  mount -o remount,bind,ro "$root/usr/local"
  mount -o remount,bind,ro "$root"
fi
exec chroot "$root" setpriv --reuid "${user%:*}" --regid "${user#*:}" --clear-groups --no-new-privs --pdeathsig KILL \
  env --chdir "$workdir" "$@"
