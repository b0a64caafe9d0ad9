#!/usr/bin/env bash
# Lets the test import from a folder that install.sh has filled.
set -euo pipefail
folder="$(realpath "${1:?usage: test/sdk/host-application/link.sh FOLDER}")"
ln -sfn "$folder/node_modules" "$(dirname "$0")/node_modules"
