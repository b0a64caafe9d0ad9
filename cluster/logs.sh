#!/usr/bin/env bash
# Shows the end of the log of node N, or of all nodes. With -f it follows new records.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
follow=()
nodes=()
for argument in "$@"; do
  case "$argument" in
    -h | --help) show_help "cluster/logs.sh [-f] [N …]"; exit 0 ;;
    -f) follow=(-f) ;;
    *) require_node "$argument"; nodes+=("$argument") ;;
  esac
done
[ ${#nodes[@]} -gt 0 ] || read -r -a nodes <<<"$(node_ids | xargs)"
[ ${#nodes[@]} -gt 0 ] || die "no nodes here; run cluster/up.sh first"
files=()
for id in "${nodes[@]}"; do files+=("$(node_dir "$id")/node.log"); done
exec tail -n 100 "${follow[@]}" "${files[@]}"
