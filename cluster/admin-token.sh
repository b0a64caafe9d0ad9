# shellcheck shell=bash
# The admin token of a local cluster. Sourced by lib.sh, never run.
#
# Without /proc, a node cannot tell which user has opened a connection, so nobody is an admin without a token.
# There the nodes get one from a file that only its owner can read.

ADMIN_TOKEN_FILE="$DATA_DIR/admin-token"

# Whether the node of a folder gets this token. It does not if its settings have another.
needs_admin_token() {
  ! has_proc && [ -z "${ASSENT_SECURITY__ADMIN_TOKEN:-}" ] && ! grep -q '^[^#]*adminToken' "$1/node.yaml"
}

# Creates the file if it is missing. Fails if it would make nobody an admin, or other users too.
prepare_admin_token() {
  local next advice='delete it, and run cluster/down.sh and cluster/up.sh, which makes a new token'
  if [ ! -f "$ADMIN_TOKEN_FILE" ]; then
    # Only the owner can read a file of mktemp. Of the nodes that start together, only the first can link it.
    next="$(mktemp "$ADMIN_TOKEN_FILE.XXXXXX")"
    random_hex 32 >"$next"
    ln "$next" "$ADMIN_TOKEN_FILE" 2>/dev/null || true
    rm "$next"
    [ -f "$ADMIN_TOKEN_FILE" ] || die "$ADMIN_TOKEN_FILE could not be created; its disk needs hard links, or set ASSENT_SECURITY__ADMIN_TOKEN"
  fi
  [ -n "$(cat "$ADMIN_TOKEN_FILE" 2>/dev/null)" ] || die "$ADMIN_TOKEN_FILE is empty or unreadable; $advice"
  [[ "$(ls -lL "$ADMIN_TOKEN_FILE")" = -???------* ]] || die "other users have access to $ADMIN_TOKEN_FILE; $advice"
}

export_admin_token() {
  ASSENT_SECURITY__ADMIN_TOKEN="$(cat "$ADMIN_TOKEN_FILE")"
  export ASSENT_SECURITY__ADMIN_TOKEN
}

# Passes the token to the CLI, unless the user has set one. Call it only if the CLI talks to this cluster's nodes.
export_cli_token() {
  if [ -n "${ASSENT_TOKEN:-}" ] || [ ! -r "$ADMIN_TOKEN_FILE" ]; then return; fi
  ASSENT_TOKEN="$(cat "$ADMIN_TOKEN_FILE")"
  export ASSENT_TOKEN
}

# Ends a line about the web console.
login_advice() {
  [ ! -f "$ADMIN_TOKEN_FILE" ] || printf '\nLog in there with the token in %s' "$ADMIN_TOKEN_FILE"
}
