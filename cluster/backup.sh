#!/usr/bin/env bash
# Saves a backup of the running cluster in FILE, and checks it. It is taken from node N, or else from a
# follower that is ready. FILE appears only when it is whole (docs/operations/backup.md).
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 2 "cluster/backup.sh FILE [N]" "$@"
[[ "${1:--}" != -* ]] || die "expected the name of a file, got '${1:-}'; usage: cluster/backup.sh FILE [N]"
file="$1"
[ ! -e "$file" ] || die "$file exists already, and a backup never replaces a file"
folder="$(dirname "$file")"
[ -d "$folder" ] || die "there is no folder $folder; make it first"
[ -w "$folder" ] || die "you may not write in the folder $folder"
require_cluster

if [ $# -eq 2 ]; then
  id="$(resolve_node "$2")"
elif ! id="$(ask backup)"; then
  leader_id >/dev/null || die "no node leads at the moment; if that lasts, see docs/operations/lost-quorum.md"
  die "no node of release 0.5 or later is ready, and older ones make no backups; see cluster/status.sh"
fi
node_live "$id" >/dev/null || die "node $id does not answer"

# Only its owner can read this file: a backup has all payloads and headers.
part="$(mktemp "$file.part-XXXX")"
trap 'rm --force "$part"' EXIT
echo "taking a backup from node $id"
meter=()
[ -t 2 ] || meter=(--no-progress-meter)
status="$(curl "${meter[@]}" --noproxy '*' --retry 3 --speed-limit 1 --speed-time 60 --output "$part" \
  --write-out '%{http_code}' "http://127.0.0.1:$(http_port "$id")/v1/backup")" ||
  die "the backup was broken off; see cluster/logs.sh $id"
[ "$status" = 200 ] || die "node $id answered $status: $(head --bytes=500 "$part")"
node "$(program_of "$(node_build "$id")")" data verify "$part" |
  while IFS= read -r line; do echo "${line//"${part##*/}"/"${file##*/}"}"; done
sync "$part"
# Whether mv fails when it leaves a file alone depends on its version.
mv --no-clobber --no-target-directory "$part" "$file" || [ -e "$file" ]
[ ! -e "$part" ] || die "$file was made meanwhile, and a backup never replaces a file"
sync "$folder"
echo "saved $file ($(stat --format=%s "$file") bytes)"
