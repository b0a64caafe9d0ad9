# shellcheck shell=bash
# Shared by the cluster scripts: paths, arguments and process ids.
# Sourced, never run. All scripts keep to what macOS has: bash 3.2 and BSD tools.
# shellcheck disable=SC2034 # the scripts that source this use them

# Before 4.4, bash takes an empty array for an unset variable.
[ $((100 * BASH_VERSINFO[0] + BASH_VERSINFO[1])) -ge 404 ] || set +u

# The path need not exist, and its symlinks stay.
absolute_path() {
  case "$1/" in
    [!/]* | *//* | */./* | */../*) node -p 'path.resolve(process.argv[1])' -- "$1" ;;
    *) echo "$1" ;;
  esac
}

CLUSTER_DIR="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
ROOT_DIR="$(dirname "$CLUSTER_DIR")"
# Absolute and exported, because a nested script may run in another directory.
DATA_DIR="$(absolute_path "${ASSENT_CLUSTER_DATA:-$CLUSTER_DIR/data}")"
export ASSENT_CLUSTER_DATA="$DATA_DIR"
BASE_PORT="${ASSENT_BASE_PORT:-36789}"
# The flushes and LevelDB share libuv's pool with dns and fs; Node reads this only at its start.
export UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-16}"

die() {
  echo "${0##*/}: $*" >&2
  exit 1
}

# Prints a script's usage line and its header comment.
show_help() {
  echo "usage: $1"
  echo
  sed -n '2,/^[^#]/{/^# shellcheck/d;s/^# //p;}' "$0"
}

# Handles --help, and rejects extra arguments: usage MAX TEXT "$@"
usage() {
  local max="$1" text="$2"
  shift 2
  case "${1:-}" in -h | --help) show_help "$text"; exit 0 ;; esac
  [ $# -le "$max" ] || die "too many arguments; usage: $text"
}

# The scripts would mistake a TLS node for a dead one, and a rolling restart would stop halfway.
require_plain_http() {
  local dir
  for dir in "$DATA_DIR"/node-*; do
    if [ -f "$dir/node.yaml" ] && ! holds_removed "$dir" && holds_tls "$dir"; then
      die "nothing was done, because $dir/node.yaml turns on TLS, and these scripts speak only plain HTTP; see docs/operations/certificates.md"
    fi
  done
}

require_cluster() {
  local ids id
  require_plain_http
  ids="$(node_ids)"
  [ -n "$ids" ] || die "no cluster in $DATA_DIR; run cluster/up.sh first, or name another folder in ASSENT_CLUSTER_DATA"
  # Outside a subshell, an id that has two folders ends the whole script.
  for id in $ids; do node_dir "$id" >/dev/null || true; done
}

require_node() {
  [[ "${1:-}" =~ ^(new-)?[1-9][0-9]*$ ]] || die "expected a node number, got '${1:-}'"
  if node_dir "$1" >/dev/null; then return; fi
  require_cluster
  die "there is no node $1 in $DATA_DIR, only: $(node_ids | paste -s -d ' ' -)"
}

# The number of nodes that a new cluster may have.
require_size() {
  [[ "$1" =~ ^[135]$ ]] || die "the number of nodes (NODES) must be 1, 3 or 5, got '$1'"
}

require_base_port() {
  [[ "$BASE_PORT" =~ ^[1-9][0-9]{3,4}$ && "$BASE_PORT" -ge 1024 && "$BASE_PORT" -le 65399 ]] ||
    die "ASSENT_BASE_PORT must be a port from 1024 to 65399, got '$BASE_PORT'"
}

random_hex() { node -p 'crypto.getRandomValues(Buffer.alloc(Number(process.argv[1]))).toString("hex")' "$1"; }

# A minimal Linux has no ps, and macOS has no /proc.
has_proc() { [[ "$OSTYPE" = linux* ]]; }
command_line() {
  if has_proc; then tr '\0' ' ' <"/proc/$1/cmdline"; else ps -ww -o command= -p "$1"; fi
}
process_state() {
  if has_proc; then sed -n 's/^State:[[:space:]]*//p' "/proc/$1/status"; else ps -o state= -p "$1"; fi
}

# Prints the pid in a pid file if that process is alive and has the expected command line.
live_pid() {
  local pid words
  # The file can vanish at any time, and a failed $(<file) ends a script even inside a condition.
  pid="$(cat "$1" 2>/dev/null)" || return 1
  [ -n "$pid" ] && kill -0 "$pid" 2>/dev/null || return 1
  words="$(command_line "$pid" 2>/dev/null)" && [[ "$words " = *"$2 "* ]] || return 1
  echo "$pid"
}

# Succeeds too if the process has exited since its pid was read: send_signal NAME PID
send_signal() { kill "-$1" "$2" 2>/dev/null || ! kill -0 "$2" 2>/dev/null; }

node_pid() {
  local dir
  dir="$(node_dir "$1")" && live_pid "$dir/node.pid" "$dir/node.yaml"
}
supervisor_pid() {
  local dir
  dir="$(node_dir "$1")" && live_pid "$dir/supervisor.pid" "supervise.sh ${dir##*-} $DATA_DIR"
}
has_ended() { ! supervisor_pid "$1" >/dev/null; }
# Whether node N is stopped by pause.sh.
is_paused() {
  local pid
  pid="$(node_pid "$1")" && [[ "$(process_state "$pid")" = T* ]]
}

# shellcheck source=cluster/folders.sh
source "$CLUSTER_DIR/folders.sh"
# shellcheck source=cluster/admin-token.sh
source "$CLUSTER_DIR/admin-token.sh"
# shellcheck source=cluster/ask.sh
source "$CLUSTER_DIR/ask.sh"
