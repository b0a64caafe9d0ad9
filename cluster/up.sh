#!/usr/bin/env bash
# Starts a cluster of 1, 3 or 5 nodes on this machine (NODES, by default 3). The first time it installs
# and builds what is needed, and prepares the nodes. You can run it again at any time: it starts those
# nodes that are down, and waits for a leader. ASSENT_BUILD starts a new cluster on another
# build: a release such as 0.4.0, or the folder of a built checkout.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 0 "[NODES=1|3|5] [ASSENT_BASE_PORT=36789] [ASSENT_BUILD=checkout] cluster/up.sh" "$@"
require_plain_http
require_base_port
has_proc || command -v lsof >/dev/null || die "these scripts need lsof on the PATH; macOS has it in /usr/sbin"
build="$(build_name "${ASSENT_BUILD:-checkout}")"
read -r -a ids <<<"$(member_ids | xargs)"
size=${#ids[@]}
fresh=0
if [ "$size" -eq 0 ]; then
  fresh=1
  size="${NODES:-3}"
  require_size "$size"
  read -r -a ids <<<"$(seq "$size" | xargs)"
  builds="$build"
else
  [ "${NODES:-$size}" = "$size" ] ||
    die "$DATA_DIR holds a cluster of $size nodes; NODES=$NODES needs cluster/add.sh, cluster/remove.sh or cluster/wipe.sh first"
  builds="$(for id in "${ids[@]}"; do node_build "$id"; done | sort -u)"
  [ -z "${ASSENT_BUILD:-}" ] || [ "$build" = "$builds" ] ||
    die "$DATA_DIR holds a cluster on another build, which ASSENT_BUILD cannot change: use cluster/upgrade.sh $build"
  first="$(first_port)"
  [ "${ASSENT_BASE_PORT:-$first}" = "$first" ] ||
    die "$DATA_DIR holds a cluster on the ports from $first, which ASSENT_BASE_PORT=$BASE_PORT cannot change: leave it out, or name another folder in ASSENT_CLUSTER_DATA for another cluster"
fi
while read -r each; do "$CLUSTER_DIR/build.sh" "$each" </dev/null; done <<<"$builds"

# Prints "id,port,purpose" of every port that has yet to be taken.
ports_to_take() {
  local id http
  for id in "${ids[@]}"; do
    if [ "$fresh" -eq 1 ]; then
      http=$((BASE_PORT + 10 * (id - 1)))
      echo "$id,$http,HTTP $id,$((http + 1)),gRPC $id,$((http + 2)),peers"
    elif has_ended "$id"; then
      echo "$id,$(http_port "$id"),HTTP $id,$(grpc_port "$id"),gRPC $id,$(peer_port "$id"),peers"
    fi
  done
}
# Before anything is formatted or started.
# shellcheck disable=SC2046 # one argument per port
if ! taken="$(node "$CLUSTER_DIR/free-ports.mjs" $(ports_to_take))"; then
  [ "$fresh" -eq 0 ] ||
    die "$taken; set ASSENT_BASE_PORT to a free range, such as ASSENT_BASE_PORT=$((BASE_PORT > 64000 ? 36789 : BASE_PORT + 1000))"
  die "$taken; stop that process: the ports of this cluster were set by ASSENT_BASE_PORT when it was formatted (cluster/wipe.sh deletes it)"
fi
if [ "$fresh" -eq 1 ]; then "$CLUSTER_DIR/format.sh" "$size"; fi

starting=() # what this call starts
jobs_of=()
for id in "${ids[@]}"; do
  node_pid "$id" >/dev/null || starting+=("$id")
  "$CLUSTER_DIR/start.sh" "$id" >/dev/null &
  jobs_of[id]=$!
done
failing=()
for id in "${ids[@]}"; do wait "${jobs_of[id]}" || is_removed "$id" || failing+=("$id"); done

majority_runs() {
  local id running=0 voters=0
  for id in $(ask voters); do
    voters=$((voters + 1))
    if node_pid "$id" >/dev/null && ! is_paused "$id"; then running=$((running + 1)); fi
  done
  [ $((2 * running)) -gt "$voters" ]
}
# A cluster that cannot serve is not left half started.
give_up() {
  local id
  for id in "${starting[@]}"; do
    "$CLUSTER_DIR/stop.sh" "$id" >/dev/null || true
  done
  die "$*; the nodes that were just started are stopped again"
}
if [ "$fresh" -eq 0 ] && majority_is_lost; then give_up "$(lost_majority_advice)"; fi
majority_runs || give_up "node ${failing[*]} did not start (see above), and without it there is no majority"
[ "$fresh" -eq 0 ] || [ ${#failing[@]} -eq 0 ] || give_up "node ${failing[*]} did not start (see above)"
leads_or_hopeless() { leader_id || ! majority_runs; }
wait_for 30 leads_or_hopeless || die "no leader after 30 s; see cluster/logs.sh"
majority_runs || give_up "the nodes exited; see cluster/logs.sh"
# A voter may have lost its folder, or only its data.
for id in $({ member_ids; ask voters; } | sort -n -u); do
  case " ${failing[*]} " in *" $id "*) continue ;; esac
  [ -f "$(node_dir "$id")/data/identity" ] || { failing+=("$id"); continue; }
  ready_or_ended() { node_ready "$id" || ! supervisor_pid "$id"; }
  wait_for 30 ready_or_ended || die "node $id is not ready after 30 s; see cluster/logs.sh $id"
  supervisor_pid "$id" >/dev/null || is_removed "$id" || failing+=("$id")
done
"$CLUSTER_DIR/status.sh"
[ ${#failing[@]} -eq 0 ] || die "node ${failing[*]} is down; the other nodes are up, and form a quorum"
read -r -a ids <<<"$(member_ids | xargs)"
cat <<EOM

You can send a request to any node. Try a saga (its URLs are empty, so it calls no service):
  curl -d '{"gid":"first-'\$RANDOM'","trans_type":"saga","steps":[{"action":"","compensate":""}],"payloads":["{}"],"wait_result":true}' \\
    http://127.0.0.1:$(http_port "${ids[0]}")/api/dtmsvr/submit
  curl http://127.0.0.1:$(http_port "${ids[${#ids[@]} - 1]}")/api/dtmsvr/all
The web console is on every node: http://127.0.0.1:$(http_port "${ids[0]}")/$(login_advice)
Inspect it: cluster/assent txn list · cluster/assent top · cluster/assent --help
Then: cluster/kill.sh leader · cluster/status.sh · cluster/start.sh N · cluster/down.sh
EOM
