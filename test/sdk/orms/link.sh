#!/usr/bin/env bash
# Lets the tests import from a folder that install.sh has filled.
set -euo pipefail
folder="$(realpath "${1:?usage: test/sdk/orms/link.sh FOLDER}")"
for name in node_modules generated; do ln -sfn "$folder/$name" "$(dirname "$0")/$name"; done
