#!/usr/bin/env bash
# Installs the host application's libraries into a folder. link.sh makes the test use it.
set -euo pipefail
folder="${1:?usage: test/sdk/host-application/install.sh FOLDER}"
mkdir -p "$folder"
cp "$(dirname "$0")"/{package.json,package-lock.json} "$folder"
cd "$folder"
npm ci --ignore-scripts --no-audit --no-fund --loglevel error
