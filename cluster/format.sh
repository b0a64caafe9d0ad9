#!/usr/bin/env bash
# Prepares the data directories and the settings of a new cluster of 1, 3 or 5 nodes. You need not call it:
# cluster/up.sh does. It leaves an existing cluster unchanged.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "[ASSENT_BASE_PORT=36789] [ASSENT_BUILD=checkout] cluster/format.sh 1|3|5" "$@"
require_size "${1:-}"
require_base_port
[ -z "$(places)" ] || die "$DATA_DIR already holds a cluster"
http_port_of() { echo $((BASE_PORT + 10 * ($1 - 1))); }
cluster_id="$(random_hex 8)"
secret="$(random_hex 32)"
# A partly formatted cluster has never run, so it is safe to delete.
give_up() {
  local made
  for made in $(seq "$size"); do rm -rf "$DATA_DIR/node-$made"; done
  die "$*"
}
size="$1"
build="$(build_name "${ASSENT_BUILD:-checkout}")"
voters=()
for id in $(seq "$size"); do voters+=("$id=$(random_hex 8)"); done
voters_text="$(IFS=,; echo "${voters[*]}")"
for id in $(seq "$size"); do
  dir="$DATA_DIR/node-$id"
  make_folder "$id" "$(http_port_of "$id")" "$build" "$id"
  echo "$id" >"$dir/node.id"
  {
    echo "  secret: \"$secret\""
    echo "  peers:"
    for peer in $(seq "$size"); do
      echo "    - { id: $peer, host: 127.0.0.1, port: $(($(http_port_of "$peer") + 2)) }"
    done
  } >>"$dir/node.yaml"
  node "$(program_of "$build")" --config "$dir/node.yaml" --format \
    --cluster-id "$cluster_id" --voters "$voters_text" >>"$dir/node.log" 2>&1 ||
    give_up "formatting node $id failed: $(node "$CLUSTER_DIR/exit-reason.mjs" <"$dir/node.log")"
done
echo "formatted a cluster of $size (id $cluster_id) under $DATA_DIR"
