# shellcheck shell=bash
# Maps nodes to folders, ports and builds. Sourced by lib.sh, never run.
#
# The folder node-P stands for a machine. It is created with the HTTP port 36789 + 10·(P−1), and the next
# two for gRPC and peers. After that, its node.yaml defines its ports. A node
# that joins gets its id from the cluster, so the id need not be P. Until then it is called new-P.

# The numbers of all folders, in order.
places() {
  local dir
  for dir in "$DATA_DIR"/node-*; do
    if [ -f "$dir/node.yaml" ]; then echo "${dir##*-}"; fi
  done | sort -n
}

# Sets `name` to the id of the node in a folder. It is stored outside the data directory, to survive its loss.
read_name() {
  if [ "$1/data/identity" -nt "$1/node.id" ]; then
    name="$(LC_ALL=C tr -cd '[:print:]' <"$1/data/identity" |
      sed -n 's/"voters":\[[^]]*\]//g; s/.*"nodeId":\([0-9]*\).*/\1/p')"
    if [ -n "$name" ]; then
      local next
      next="$(mktemp "$1/node.id.XXXXXX")" && echo "$name" >"$next" && mv "$next" "$1/node.id"
    fi
  fi
  name="new-${1##*-}"
  if [ -f "$1/node.id" ]; then read -r name <"$1/node.id"; fi
}

name_in() {
  local name
  read_name "$1"
  echo "$name"
}

# The folder of node N; fails if it has none. A recovered cluster reuses the ids of the old one.
node_dir() {
  local dir name found=''
  for dir in "$DATA_DIR"/node-*; do
    [ -f "$dir/node.yaml" ] || continue
    read_name "$dir"
    [ "$1" = "$name" ] || [ "$1" = "new-${dir##*-}" ] || continue
    [ -z "$found" ] || die "both $found and $dir hold a node $1; move the whole folder of the old cluster's node away"
    found="$dir"
  done
  [ -n "$found" ] && echo "$found"
}

# A node marks its removal in its data directory. For one that was down, the scripts mark its folder.
holds_removed() { [ -f "$1/data/removed" ] || [ -f "$1/removed" ]; }
is_removed() { holds_removed "$(node_dir "$1")"; }

# The nodes here that were not removed from the cluster, in order.
node_ids() {
  local dir
  for dir in "$DATA_DIR"/node-*; do
    if [ -f "$dir/node.yaml" ] && ! holds_removed "$dir"; then name_in "$dir"; fi
  done | sort -V
}

# Those that have joined a cluster.
member_ids() { node_ids | sed '/^new-/d'; }

# The value of a numeric key in the settings of node N: port_of N KEY
port_of() {
  local settings
  settings="$(<"$(node_dir "$1")/node.yaml")"
  [[ "$settings" =~ $2:\ ([0-9]+) ]] && echo "${BASH_REMATCH[1]}"
}
http_port() { port_of "$1" HttpPort; }
grpc_port() { port_of "$1" GrpcPort; }
peer_port() { port_of "$1" peerPort; }

# Whether the settings in a folder turn TLS on for the HTTP API.
holds_tls() {
  local section
  [[ "$(<"$1/node.yaml")" = *certificatesFile* ]] || return 1
  section="$(awk '{ sub(/(^| )#.*/, "") } /^[^ }]/ { inside = /^tls[:.]/ } inside' "$1/node.yaml" | tr -d "\"' ")"
  [[ "$section" =~ certificatesFile:[^,}[:space:]] && "$section" != *apis:grpc* ]]
}

# The ASSENT_BASE_PORT with which the cluster was made.
first_port() {
  local place
  place="$(places | sed -n 1p)"
  echo $(($(http_port "new-$place") - 10 * (place - 1)))
}

# Makes the folder node-P. The caller appends the keys of "cluster": make_folder P HTTP_PORT BUILD [ID]
make_folder() {
  local dir="$DATA_DIR/node-$1"
  mkdir -p "$dir"
  echo "$3" >"$dir/build"
  # It gets the secret of the cluster.
  (umask 077 && touch "$dir/node.yaml")
  cat >"$dir/node.yaml" <<EOM
# A node of a local cluster, written by the scripts in cluster/. Keys: docs/configuration.md
HttpPort: $2
GrpcPort: $(($2 + 1))
node: { ${4:+id: $4, }dataDir: "$dir/data" }
listen: { host: 127.0.0.1, peerPort: $(($2 + 2)) }
cluster:
EOM
}

# A build is "checkout" for this one, the number of a release, or the folder of another built checkout.
is_release() { [[ "$1" =~ ^[0-9]+\.[0-9]+\.[0-9]+(-rc\.[0-9]+)?$ ]]; }

# The name of a build that means the same from every directory.
build_name() {
  if [ "$1" = checkout ] || is_release "$1"; then echo "$1"; elif [ -d "$1" ]; then (cd -- "$1" && pwd -P); else absolute_path "$1"; fi
}

build_dir() {
  if [ "$1" = checkout ]; then
    echo "$ROOT_DIR"
  elif is_release "$1"; then
    echo "$ROOT_DIR/.releases/$1"
  else
    echo "$1"
  fi
}

program_of() { echo "$(build_dir "$1")/dist/server/main.js"; }
node_build() { cat "$(node_dir "$1")/build" 2>/dev/null || echo checkout; }
