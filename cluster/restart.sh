#!/usr/bin/env bash
# Rolling restart: restarts every node in turn, the leader last, for example for new settings. A node is stopped only while
# all others are ready and have caught up, which may take READY_SECONDS each time.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=cluster/rolling.sh
source "$CLUSTER_DIR/rolling.sh"
usage 0 "[READY_SECONDS=60] cluster/restart.sh" "$@"
require_cluster
warn_if_few_voters
read -r -a left <<<"$(member_ids | xargs)"
while [ ${#left[@]} -gt 0 ]; do
  take_next
  wait_until_healthy "$id" || die "node $id was not stopped, because the cluster needs it"
  restart_on "$id" "$(node_build "$id")" || die "no further node is restarted; see cluster/logs.sh $id"
done
echo "every node was restarted"
