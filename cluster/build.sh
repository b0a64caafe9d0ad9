#!/usr/bin/env bash
# Installs the packages and builds dist/ when they are missing or older than their sources.
# With the number of a release it builds this one instead, once, under .releases/: from the commit that
# docs/internals/formats.md names, with the packages of this checkout. It exits with code 3 if git does not have that commit.
set -euo pipefail
# shellcheck source=cluster/lib.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
usage 1 "cluster/build.sh [RELEASE]" "$@"
build="$(build_name "${1:-checkout}")"
cd "$ROOT_DIR"
node cluster/check-node.mjs
if [ ! -f node_modules/.package-lock.json ] || [ package-lock.json -nt node_modules/.package-lock.json ]; then
  echo "installing packages…"
  npm ci --no-audit --no-fund --loglevel=error || die "the packages could not be installed: see above"
  touch node_modules/.package-lock.json
fi

build_release() {
  local commit
  commit="$(sed -n "/^## Releases/,/^## /s/^| $build | .* | \([0-9a-f]*\) |\$/\1/p" docs/internals/formats.md)"
  [ -n "$commit" ] || die "docs/internals/formats.md names no commit for the release $build"
  if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "build.sh: this checkout lacks the commit $commit of the release $build; get the whole history with git" >&2
    exit 3
  fi
  echo "building $build from the commit $commit…"
  mkdir -p .releases
  # An interrupted build must not be mistaken for a complete one.
  work="$(mktemp -d .releases/unfinished-XXXXXX)"
  trap 'rm -rf "$work"' EXIT
  git archive "$commit" src proto package.json tsconfig.json tsconfig.build.json | tar -xf - -C "$work"
  node_modules/.bin/tsc --project "$work/tsconfig.build.json" --noCheck --declaration false ||
    die "the build of $build failed: see above"
  rm -r "$work/src" "$work"/tsconfig*.json
  # Unlike mv, it fails if another build has got there first.
  node -e 'fs.renameSync(process.argv[1], process.argv[2])' "$work" "$(build_dir "$build")"
}

if [ "$build" != checkout ]; then
  [ ! -f "$(program_of "$build")" ] || exit 0
  is_release "$build" ||
    die "there is no $(program_of "$build"); a build is 'checkout', a release such as 0.4.0, or the folder of a built checkout"
  build_release
elif [ ! -f dist/.built ] || [ -n "$(find src scripts tsconfig.json tsconfig.build.json package-lock.json -path src/client/dist -prune -o -newer dist/.built -print -quit)" ]; then
  echo "building…"
  npm run --silent build || die "the build failed: see above"
  touch dist/.built
elif [ ! -f dist/console/index.html ] || [ -n "$(find console -name node_modules -prune -o -type f -newer dist/console/index.html -print -quit)" ]; then
  echo "building the console…"
  npm run --silent build:console || die "the build of the console failed: see above"
fi
