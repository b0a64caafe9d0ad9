#!/usr/bin/env bash
# Saves a backup of the running cluster to FILE, and verifies it. It is taken from node N, or else
# from a ready follower. FILE appears only when it is complete (docs/reference/backup.md).
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 2 "cluster/backup.sh FILE [N]" "$@"
[[ "${1:--}" != -* ]] || die "expected the name of a file, got '${1:-}'; usage: cluster/backup.sh FILE [N]"
file="$1"
require_cluster

if [ $# -eq 2 ]; then
  id="$(resolve_node "$2")"
elif ! id="$(ask backup)"; then
  leader_id >/dev/null || die "there is no leader; if this persists, see docs/operations/lost-quorum.md"
  die "no node of release 0.5 or later is ready, and older ones make no backups; see cluster/status.sh"
fi
node_live "$id" >/dev/null || die "node $id is not responding"

echo "taking a backup from node $id"
export_cli_token
"$CLUSTER_DIR/assent" backup save "$file" --endpoints "127.0.0.1:$(http_port "$id")"
node "$(program_of "$(node_build "$id")")" data verify "$file" || {
  rm -- "$file"
  die "the backup failed verification and was deleted; take one from another node"
}
