#!/usr/bin/env bash
# Sets the repository's URL, and with it the paths of the Go modules, once the project has a host.
#
#   scripts/set-repository.sh https://HOST/OWNER/assent
set -euo pipefail
url=${1:-}
url=${url%.git}
if ! [[ $url =~ ^https://[A-Za-z0-9.-]+(/[A-Za-z0-9._-]+)+$ ]]; then
  echo "usage: $0 https://HOST/OWNER/REPOSITORY" >&2
  exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Recorded fixtures show what earlier releases had, so they stay as they are.
replace() {
  { git grep -lzF "$1" -- ':!test/support/fixtures' ':!scripts/set-repository.sh' || true; } |
    xargs -0r sed -i "s|${1//./\\.}|$2|g"
}
sed -i '/^The repository has no public URL yet/,+1d' CONTRIBUTING.md
replace assent.example/assent-vet "${url#https://}/sdk/go/vet"
replace assent.example/assent "${url#https://}/sdk/go"
replace git+URL "git+$url.git"
npm pkg set "repository=git+$url.git"
git diff -z --name-only -- '*.go' | xargs -0r gofmt -w
git diff -z --name-only -- '*.ts' | xargs -0r npx --no biome format --write
