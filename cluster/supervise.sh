#!/usr/bin/env bash
# Runs the node of the folder node-P in the foreground, and restarts it with backoff on exit code 75
# (out of space, or a replica to rebuild). Any other exit is final. Used by start.sh.
set -uo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 2 "cluster/supervise.sh P DATA_DIR" "$@"
require_node "new-${1:-}"
dir="$DATA_DIR/node-$1"
program="$(program_of "$(node_build "new-$1")")"
if needs_admin_token "$dir"; then export_admin_token; fi
rm -f "$dir/node.exit"
echo $$ >"$dir/supervisor.pid"

backoff=1
while true; do
  started=$SECONDS
  log_before="$(wc -c <"$dir/node.log")"
  node --enable-source-maps "$program" --config "$dir/node.yaml" >>"$dir/node.log" 2>&1 &
  echo $! >"$dir/node.pid"
  wait $!
  code=$?
  rm -f "$dir/node.pid"
  [ "$code" -eq 75 ] || break
  [ $((SECONDS - started)) -gt 60 ] && backoff=1
  echo "{\"level\":\"warn\",\"msg\":\"exit 75, restarting\",\"delaySeconds\":$backoff}" >>"$dir/node.log"
  sleep "$backoff"
  backoff=$((backoff * 2 > 30 ? 30 : backoff * 2))
done
# A node that learns of its removal only from a peer writes no marker. Here all peers are trusted.
if [ "$code" -eq 65 ] &&
  grep -q 'this node was removed from the cluster' <(tail -c "+$((log_before + 1))" "$dir/node.log"); then
  touch "$dir/removed"
fi
# For start.sh, which may check only after the exit.
echo "$code" >"$dir/node.exit"
rm -f "$dir/supervisor.pid"
exit "$code"
