#!/usr/bin/env bash
# Kills a node with SIGKILL, like a crash. Start it again with cluster/start.sh N.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "cluster/kill.sh N|leader" "$@"
id="$(resolve_node "${1:-}")"
pid="$(node_pid "$id")" || die "node $id is not running"
send_signal KILL "$pid"
wait_for 10 has_ended "$id" || die "node $id (pid $pid) was killed, but its supervisor is still running"
echo "node $id killed (pid $pid); start it again with cluster/start.sh $id"
