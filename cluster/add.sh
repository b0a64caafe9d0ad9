#!/usr/bin/env bash
# Starts a new node and adds it to the cluster, as a voter once it has caught up. With --learner it
# does not vote. With --waiting it is only started, so that you can add it yourself
# (docs/reference/members.md).
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
# shellcheck source=cluster/members.sh
source "$CLUSTER_DIR/members.sh"
usage 1 "cluster/add.sh [--learner|--waiting]" "$@"
more=''
case "${1:-}" in
  '' | --waiting) ;;
  --learner) more='"learner":true' ;;
  *) die "expected --learner, --waiting or nothing, got '$1'" ;;
esac
require_cluster
change check '' '' || exit 1
if [ "${1:-}" = --waiting ]; then
  dir="$(spare_folder)"
  exec "$CLUSTER_DIR/start.sh" "$(name_in "$dir")"
fi
resume_with "$@"
dir="$(folder_for add || spare_folder)"
admit "$dir" add /v1/members "$more"
rm "$dir/purpose"
