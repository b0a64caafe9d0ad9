#!/usr/bin/env bash
# Starts a cluster and two sample banks, and sends transfers between them while it kills the leader. At the
# end it checks the balances, and leaves the cluster running.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 0 "[SECONDS_OF_LOAD=15] cluster/demo.sh" "$@"
seconds="${SECONDS_OF_LOAD:-15}"
[[ "$seconds" =~ ^[1-9][0-9]{0,3}$ && "$seconds" -le 3600 ]] ||
  die "SECONDS_OF_LOAD must be a number of seconds from 1 to 3600, got '$seconds'"
"$CLUSTER_DIR/build.sh" # prints its own errors
"$CLUSTER_DIR/up.sh" || die "the demo needs all nodes of the cluster: see above"
nodes="$(for id in $(member_ids); do echo "$id:$(http_port "$id"):$(basename "$(node_dir "$id")")"; done | paste -s -d , -)"
cd "$ROOT_DIR"
echo
echo "sending transfers between two banks through all nodes, and killing the leader meanwhile"
status=0
node --import tsx cluster/demo/transfers.ts --data "$DATA_DIR" --nodes "$nodes" \
  --seconds "$seconds" --scripts "$CLUSTER_DIR" || status=$?
for id in $(member_ids); do "$CLUSTER_DIR/start.sh" "$id" >/dev/null || status=1; done
echo
"$CLUSTER_DIR/status.sh"
cat <<EOM

The cluster keeps running. Its web console shows the transfers: http://127.0.0.1:$(http_port "${nodes%%:*}")/$(login_advice)
Next things to try:
  cluster/status.sh                         shows the leader, and each node's lag
  cluster/kill.sh leader                    then submit a saga to another node
  cluster/pause.sh leader; cluster/resume.sh N
  curl 'http://127.0.0.1:$(http_port "${nodes%%:*}")/api/dtmsvr/all?limit=3'
  cluster/load.sh cluster/replace.sh leader replaces a node under load
  npm run bench -- compare                  benchmarks this machine
  cluster/down.sh                           stop it; cluster/wipe.sh also deletes its data
EOM
exit "$status"
