#!/usr/bin/env bash
# Shows the role, log position and process id of every node. --json prints the same as JSON.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "cluster/status.sh [--json]" "$@"
require_cluster
case "${1:-}" in
  '')
    ask table
    for id in $(node_ids); do
      [ "$(node_build "$id")" = checkout ] || echo "node $id is on the build $(node_build "$id")"
    done ;;
  --json) ask json ;;
  *) die "expected --json or nothing, got '$1'" ;;
esac
