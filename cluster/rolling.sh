# shellcheck shell=bash
# The rolling restart of restart.sh and upgrade.sh. Sourced after lib.sh, never run.
#
# Invariant: a healthy node is stopped only while all others are ready and have caught up.

READY_SECONDS="${READY_SECONDS:-60}"
[[ "$READY_SECONDS" =~ ^[1-9][0-9]{0,4}$ ]] ||
  die "READY_SECONDS must be a number of seconds from 1 to 99999, got '$READY_SECONDS'"

# Waits until all nodes but N are ready and have caught up, and sets `leader`: wait_until_healthy [N]
wait_until_healthy() {
  local said told=$SECONDS deadline=$((SECONDS + READY_SECONDS))
  # shellcheck disable=SC2046 # one argument per node
  until said="$(node "$CLUSTER_DIR/health.mjs" "${1:-0}" $(describe $(member_ids)))"; do
    if [ "$SECONDS" -ge "$deadline" ]; then
      echo "after $READY_SECONDS s: $said" >&2
      return 1
    fi
    if [ "$SECONDS" -ge $((told + 3)) ]; then echo "  waiting: $said"; told=$SECONDS; fi
    sleep 0.2
  done
  leader="$said"
}

# Takes the node whose turn it is out of the list `left`, and sets `id` to it.
take_next() {
  local other rest=()
  id="$(ask next "${left[@]}")"
  for other in "${left[@]}"; do [ "$other" = "$id" ] || rest+=("$other"); done
  left=("${rest[@]}")
}

# Fails unless all nodes are healthy afterwards: restart_on N BUILD
restart_on() {
  echo "restarting node $1 on $2"
  "$CLUSTER_DIR/stop.sh" "$1" >/dev/null || "$CLUSTER_DIR/kill.sh" "$1" >/dev/null || return 1
  echo "$2" >"$(node_dir "$1")/build"
  "$CLUSTER_DIR/start.sh" "$1" >/dev/null || return 1
  wait_until_healthy || return 1
  echo "  node $1 is ready on $2, and has caught up; node $leader is the leader, on $(node_build "$leader")"
}

warn_if_few_voters() {
  [ "$(ask voters | wc -l)" -ge 3 ] ||
    echo "with fewer than three voters, the cluster is unavailable while one of them restarts"
}
