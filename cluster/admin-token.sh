# shellcheck shell=bash
# The admin token of a local cluster. Sourced by lib.sh, never run.
#
# Without /proc, a node cannot tell which user has opened a connection, so nobody is an admin without a token.
# There the nodes get one from a file that only its owner can read.

ADMIN_TOKEN_FILE="$DATA_DIR/admin-token"

# Passes the token to the node of a folder, unless its settings have another.
export_admin_token() {
  if has_proc || [ -n "${ASSENT_SECURITY__ADMIN_TOKEN:-}" ] || grep -q '^[^#]*adminToken' "$1/node.yaml"; then return; fi
  if [ ! -f "$ADMIN_TOKEN_FILE" ]; then
    # Only the owner can read a file of mktemp. Of the nodes that start together, only the first can link it.
    local next
    next="$(mktemp "$ADMIN_TOKEN_FILE.XXXXXX")"
    random_hex 32 >"$next"
    ln "$next" "$ADMIN_TOKEN_FILE" 2>/dev/null || true
    rm "$next"
  fi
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
