#!/usr/bin/env bash
# Stops the cluster and deletes the data of all its nodes. (A single node that has lost its data comes
# back with cluster/replace.sh.)
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "cluster/wipe.sh" "$@"
[ $# -eq 0 ] || die "takes no argument: the data of all nodes is deleted together, or not at all"
"$CLUSTER_DIR/down.sh"
# Only what the scripts made: ASSENT_CLUSTER_DATA may name a folder with other things in it.
for place in $(places); do rm -rf "$DATA_DIR/node-$place"; done
rm -f "$ADMIN_TOKEN_FILE"
[ ! -d "$DATA_DIR" ] || [ -n "$(ls -A "$DATA_DIR")" ] || rmdir "$DATA_DIR"
echo "wiped $DATA_DIR"
