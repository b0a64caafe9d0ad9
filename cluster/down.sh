#!/usr/bin/env bash
# Stops all nodes of the cluster, the leader last. Their data stays, and cluster/up.sh starts them again.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 0 "cluster/down.sh" "$@"
[ -n "$(places)" ] || { echo "no cluster here"; exit 0; }
leader="$(leader_id || true)"
for id in $(node_ids | grep --invert-match --line-regexp "${leader:-none}") $leader; do
  "$CLUSTER_DIR/stop.sh" "$id"
done
# A node that was just removed may still be finishing its requests.
for place in $(places); do has_ended "new-$place" || "$CLUSTER_DIR/stop.sh" "new-$place" >/dev/null; done
