#!/usr/bin/env bash
# install-release.sh VERSION FOLDER: fills .releases/VERSION, and caches the build in FOLDER.
set -euo pipefail
version="${1:?usage: .ci/install-release.sh VERSION FOLDER}"
release=".releases/$version"
.ci/cached.sh "$2" bash -c 'rm -rf "$1" && cluster/build.sh "$0" && cp -a "$1" "$2"' "$version" "$release"
[[ ! -d "$release" ]] || exit 0

# A copy, because behind a link it would not find the packages of this checkout.
mkdir -p .releases
work="$(mktemp --directory .releases/unfinished-XXXXXX)"
cp -a "$2/." "$work"
mv --no-target-directory "$work" "$release"
