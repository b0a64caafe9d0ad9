#!/usr/bin/env bash
# Stops a node gracefully with SIGTERM: it transfers leadership and drains its requests. Start it
# again with cluster/start.sh N.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "cluster/stop.sh N|leader" "$@"
id="$(resolve_node "${1:-}")"
# new-P names one folder, even if another holds the same id.
if [[ "$1" = new-* ]]; then node="$1"; else node="$id"; fi
if supervisor="$(supervisor_pid "$node")" && ! node_pid "$node" >/dev/null; then
  send_signal TERM "$supervisor" # between two restarts
  exit 0
fi
pid="$(node_pid "$node")" || { echo "node $id is not running"; exit 0; }
send_signal CONT "$pid" # a paused node cannot stop
send_signal TERM "$pid"
wait_for 30 has_ended "$node" || die "node $id (pid $pid) did not stop within 30 s"
echo "node $id stopped"
