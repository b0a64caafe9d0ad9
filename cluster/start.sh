#!/usr/bin/env bash
# Starts node N of the cluster, and waits until it has loaded its data. Does nothing if it is running.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "cluster/start.sh N" "$@"
require_node "${1:-}"
require_plain_http
id="$1"
refuse_if_removed() {
  if is_removed "$id"; then die "node $id was removed from the cluster, and cannot come back; cluster/add.sh adds a new one"; fi
}
refuse_if_removed
if pid="$(node_pid "$id")"; then
  if is_paused "$id"; then die "node $id is paused (pid $pid); resume it with cluster/resume.sh $id"; fi
  echo "node $id is already running (pid $pid)"
  exit 0
fi
dir="$(node_dir "$id")"
if needs_admin_token "$dir"; then prepare_admin_token; fi
log="$dir/node.log"
touch "$log"
log_before="$(wc -c <"$log")"

# Runs in its own session, so that terminal signals do not reach the node. Inherited descriptors are
# closed, or the node would keep the caller's locks and pipes open. The data directory is passed only
# to appear in the command line, against which pid files are verified.
launch() {
  local fd
  for fd in /dev/fd/*; do
    fd="${fd##*/}"
    if [ "$fd" -gt 2 ]; then eval "exec $fd>&-"; fi
  done
  exec node -e 'child_process.spawn(process.argv[1], process.argv.slice(2), { detached: true, stdio: "ignore" }).unref()' \
    "$BASH" "$CLUSTER_DIR/supervise.sh" "${dir##*-}" "$DATA_DIR"
}

# Reports a failed start, with the node's error message and a hint.
failed() {
  local words hint=''
  refuse_if_removed
  words="$(tail -c "+$((log_before + 1))" "$log" | node "$CLUSTER_DIR/exit-reason.mjs")"
  case "$words" in
    *EADDRINUSE*) hint="
another process is using that port: stop it; the ports of this node are set in $dir/node.yaml" ;;
  esac
  if [ "$(cat "$dir/node.exit" 2>/dev/null)" = 65 ] && [ ! -f "$dir/data/identity" ]; then
    hint=$'\n'"a node that has lost its data comes back as a new member: run cluster/replace.sh $id"
    if majority_is_lost; then hint=$'\n'"$(lost_majority_advice)"; fi
  fi
  die "node $id $1${words:+: $words}
see $log$hint"
}

# A running supervisor is about to restart the node, so just wait.
if ! supervisor_pid "$id" >/dev/null; then
  rm -f "$dir/node.exit"
  (launch) </dev/null >/dev/null 2>&1
fi
begun() { supervisor_pid "$id" || [ -f "$dir/node.exit" ]; }
wait_for 10 begun || failed "did not start"
# A node that cannot start exits at once, but opening a long log takes time.
phase=''
open_or_ended() {
  phase="$(ask phase "$id")"
  [ "$phase" = running ] || [ "$phase" = waiting ] || has_ended "$id"
}
if ! wait_for 60 open_or_ended; then
  node_live "$id" || failed "is not responding"
  echo "node $id is still loading its data (pid $(node_pid "$id")); see $log"
  exit 0
fi
supervisor_pid "$id" >/dev/null || failed "exited"
if [ "$phase" = waiting ]; then
  echo "node $id has no data, and is waiting at 127.0.0.1:$(peer_port "$id") to be added to the cluster (pid $(node_pid "$id"))"
  exit 0
fi
echo "node $id started (pid $(node_pid "$id"), http 127.0.0.1:$(http_port "$id"), grpc 127.0.0.1:$(grpc_port "$id"))"
