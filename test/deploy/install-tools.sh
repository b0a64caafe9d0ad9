#!/usr/bin/env bash
# Puts the programs that the tests of this folder need and Debian lacks into a folder, from conda-forge.
# Name this folder in ASSENT_TOOLS. The others come from test/sdk/interop/install-debian.sh.
set -euo pipefail
folder="${1:?usage: test/deploy/install-tools.sh FOLDER}"
packages=(kubernetes-helm==4.2.0)
# The blocks of the manual need no more.
[[ -n "${ONLY_HELM:-}" ]] || packages+=(kubernetes-server==1.34.3 kubernetes-client==1.34.3 docker-compose==5.5.1
  minio-server==2025.01.20.14.49.07 rclone==1.73.3 consul==1.7.3 syft==1.44.0)
micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge "${packages[@]}"
