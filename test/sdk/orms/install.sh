#!/usr/bin/env bash
# Installs the ORMs into a folder, and generates Prisma's clients. link.sh makes the tests use it.
set -euo pipefail
folder="${1:?usage: test/sdk/orms/install.sh FOLDER}"
mkdir -p "$folder"
cp -r "$(dirname "$0")"/{package.json,package-lock.json,prisma} "$folder"
cd "$folder"
# Prisma would download its schema engine, which only migrations need.
npm ci --ignore-scripts --no-audit --no-fund --loglevel error
export PRISMA_SCHEMA_ENGINE_BINARY=/bin/false CHECKPOINT_DISABLE=1
for schema in prisma/*.prisma; do node_modules/.bin/prisma generate --schema "$schema"; done
