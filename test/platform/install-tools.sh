#!/usr/bin/env bash
# Puts the programs that `npm run test:platform` needs and Debian lacks into a folder, from conda-forge.
# Name this folder in ASSENT_TOOLS. The others come from test/interop/install-debian.sh.
set -euo pipefail
folder="${1:?usage: test/platform/install-tools.sh FOLDER}"
micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge \
  'kubernetes-helm=4' 'kubernetes-server=1.34' 'kubernetes-client=1.34' 'docker-compose=5' minio-server rclone consul syft
