#!/usr/bin/env bash
# Replaces a node by a new one with a new id, in one change. If the node has lost its data, the new one
# takes its folder and its ports: this is how a wiped node comes back. Otherwise the new one gets the next
# ports, and the old one keeps its vote until the new one has caught up.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=cluster/members.sh
source "$CLUSTER_DIR/members.sh"
usage 1 "cluster/replace.sh N|leader" "$@"
require_cluster
id="$(resolve_member "${1:-}")"
resume_with "$id"
if ! dir="$(folder_for "replace $id")"; then
  change check "$id" '' || exit 1
  if dir="$(node_dir "$id")" && [ -z "$(find "$dir/data" -mindepth 1 -maxdepth 1 ! -name birth ! -name node.lock 2>/dev/null)" ]; then
    # A process that still runs on deleted files must not write new ones.
    if node_pid "$id" >/dev/null; then "$CLUSTER_DIR/kill.sh" "$id" >/dev/null; fi
    grep -q '^  join: true$' "$dir/node.yaml" || {
      settings="$(awk '1; /^cluster:$/ { print "  join: true" }' "$dir/node.yaml")"
      echo "$settings" >"$dir/node.yaml"
    }
  else
    dir="$(spare_folder)"
  fi
fi
admit "$dir" "replace $id" "/v1/members/$id/replace"
retire "$id"
echo "node $(name_in "$dir") has replaced node $id"
rm "$dir/purpose"
