# shellcheck shell=bash
# What add.sh, remove.sh and replace.sh share. Sourced after lib.sh, never run.
#
# None of them deletes data. A folder whose node is being admitted has a file "purpose", so that a command
# which was interrupted resumes with the same node when it is run again.

# Resolves "leader" or a number to the id of a member, which need not have a folder any more.
resolve_member() {
  if [[ "$1" =~ ^[1-9][0-9]*$ ]]; then echo "$1"; else resolve_node "$1"; fi
}

# Ctrl-C ends only the script, so it prints how to resume: resume_with ARGUMENT…
resume_with() {
  RESUME="cluster/${0##*/}${*:+ $*}"
  [ "$DATA_DIR" = "$CLUSTER_DIR/data" ] || RESUME="ASSENT_CLUSTER_DATA=$(printf %q "$DATA_DIR") $RESUME"
  # The signal may come while the output of a command is hidden.
  exec 3>&2
  trap 'echo "${0##*/}: interrupted, but the change may continue in the cluster; to finish it, run: $RESUME" >&3; exit 130' INT
}

# The folder that an earlier command has left for this purpose; fails if there is none.
folder_for() {
  local dir
  for dir in "$DATA_DIR"/node-*; do
    if [ -f "$dir/purpose" ] && ! holds_removed "$dir" && [ "$(<"$dir/purpose")" = "$1" ]; then
      echo "$dir"
      return
    fi
  done
  return 1
}

cluster_build() { node_build "$(leader_id || member_ids | sed -n 1p)"; }

# Prints the folder of a node that waits to be admitted. Makes one on the next ports if there is none.
spare_folder() {
  local place http taken secret
  if node_dir "$(node_ids | sed -n '/^new-/{p;q;}')"; then return; fi
  place=$(($(places | tail -n 1) + 1))
  http=$(($(first_port) + 10 * (place - 1)))
  taken="$(node "$CLUSTER_DIR/free-ports.mjs" "new-$place,"{"$http,HTTP","$((http + 1)),gRPC","$((http + 2)),peers"})" ||
    die "$taken"
  secret="$(sed -n '/^  secret: /{p;q;}' "$DATA_DIR"/node-*/node.yaml)"
  make_folder "$place" "$http" "$(cluster_build)"
  printf '%s\n' ${secret:+"$secret"} "  join: true" >>"$DATA_DIR/node-$place/node.yaml"
  echo "$DATA_DIR/node-$place"
}

# Starts the node of a folder, and has the cluster admit it: admit FOLDER PURPOSE PATH [MORE_JSON]
admit() {
  local dir="$1" node="new-${1##*-}" address code=0
  address="127.0.0.1:$(peer_port "$node")"
  echo "$2" >"$dir/purpose"
  echo "starting a node in $dir"
  "$CLUSTER_DIR/start.sh" "$node" >/dev/null
  echo "asking the cluster to admit the node at $address"
  change POST "$3" "{\"address\":\"$address\"${4:+,$4}}" || code=$?
  [ "$code" -ne 2 ] || die "the node in $dir is still running; fix the cause, then run: $RESUME"
  [ "$code" -eq 0 ] || die "to resume, run: $RESUME"
  wait_for 60 node_ready "$node" ||
    die "node $(name_in "$dir") is a member, but not ready after 60 s; see $dir/node.log, and then run: $RESUME"
  echo "node $(name_in "$dir") is ready (http 127.0.0.1:$(http_port "$node"), grpc 127.0.0.1:$(grpc_port "$node"))"
}

# Makes sure that a removed node exits, and that no script starts it again.
retire() {
  local dir
  dir="$(node_dir "$1")" || return 0
  # It exits by itself, unless it is partitioned from the others.
  if is_paused "$1" || ! wait_for 20 has_ended "$1"; then "$CLUSTER_DIR/stop.sh" "$1"; fi
  touch "$dir/removed"
  echo "node $1 has exited; you may delete $dir"
}
