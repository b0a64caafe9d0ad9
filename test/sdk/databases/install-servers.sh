#!/usr/bin/env bash
# Installs MongoDB and MySQL, which Debian does not have, from conda-forge into DIR. The tests find them
# through ASSENT_DATABASES=DIR. A second run changes nothing. Nothing is started: tests start their own servers.
set -euo pipefail

dir="${1:?usage: install-servers.sh DIR}"

# Each has an environment of its own, so that neither holds back the other's libraries.
install() {
  local package="$1" prefix="$dir/$2" program="$3"
  if grep -qsxF "$package" "$prefix/installed" && [ -x "$prefix/bin/$program" ]; then return; fi
  if ! command -v micromamba > /dev/null; then
    echo "databases: micromamba is needed to install $package" >&2
    exit 1
  fi
  # An interrupted install leaves a folder without the mark.
  rm -rf "$prefix"
  micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$package"
  echo "$package" > "$prefix/installed"
  echo "databases: installed $package"
}

mkdir -p "$dir"
install mongodb==8.3.7 mongodb mongod
install mysql-server==9.6.0 mysql mysqld
