#!/usr/bin/env bash
# Builds the linter of the Go SDK into FOLDER.
set -euo pipefail
GOBIN="${1:?usage: .ci/install-staticcheck.sh FOLDER}" go install honnef.co/go/tools/cmd/staticcheck@v0.8.2
