#!/usr/bin/env bash
# Stops all nodes of the cluster, the leader last. Their data stays, and cluster/up.sh starts them again.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 0 "cluster/down.sh" "$@"
[ -n "$(places)" ] || { echo "no cluster in $DATA_DIR"; exit 0; }
leader="$(leader_id 2>/dev/null || true)"
# Nodes are named by their folders, because after a restore two folders may hold the same id.
first=()
last=()
for place in $(places); do
  dir="$DATA_DIR/node-$place"
  # A node that was just removed may still be finishing its requests.
  if holds_removed "$dir" && has_ended "new-$place"; then continue; fi
  if [ "$(name_in "$dir")" = "$leader" ]; then last+=("new-$place"); else first+=("new-$place"); fi
done
code=0
for node in "${first[@]}" "${last[@]}"; do "$CLUSTER_DIR/stop.sh" "$node" || code=1; done
exit "$code"
