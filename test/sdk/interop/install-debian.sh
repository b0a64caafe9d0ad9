#!/usr/bin/env bash
# Installs, from Debian's own packages, what the tests of test/sdk need
# and this machine lacks: the databases, a JDK with Maven, Python's venv, Go where Debian's is new
# enough. Needs root and apt-get; without them it says so, and installs nothing. Debian keeps only the
# latest patch of a package, so its release is the pin. Nothing is started: tests start their own servers.
set -euo pipefail

if [ "$(id -u)" -ne 0 ] || ! command -v apt-get > /dev/null; then
  echo "interop: not root on Debian, nothing installed; what is absent will be skipped"
  exit 0
fi

wanted=()
needs() {
  local package="$1" path
  shift
  for path in "$@"; do
    if compgen -G "$path" > /dev/null || command -v "$path" > /dev/null; then return 0; fi
  done
  wanted+=("$package")
}
needs mariadb-server-core mariadbd /usr/sbin/mariadbd
# The installer of a data folder uses a tool of this package.
needs mariadb-client-core mariadb
needs postgresql /usr/lib/postgresql/*/bin/postgres
needs redis-server redis-server
needs rsync rsync
needs iproute2 ip /usr/sbin/ip
needs default-jdk-headless javac
needs maven mvn
# A Python that is not Debian's brings its own.
needs python3-venv '/usr/lib/python3*/ensurepip' '/usr/local/lib/python3*/ensurepip' pyenv
needs golang-go go
# The console's tests fail without a browser, and measure texts in this font.
needs chromium-headless-shell chromium-headless-shell
needs fonts-dejavu-core /usr/share/fonts/truetype/dejavu/DejaVuSans.ttf
# The tests of test/deploy fail without these.
needs prometheus promtool
needs haproxy /usr/sbin/haproxy
needs nginx /usr/sbin/nginx
needs etcd-server etcd
needs etcd-client etcdctl
needs systemd systemd-analyze
needs openssl openssl
needs lsof lsof
needs procps ps

# An interrupted install leaves programs whose packages are not configured, or lack their libraries.
if [ "${#wanted[@]}" -eq 0 ] && [ -z "$(dpkg --audit)" ]; then
  echo "interop: nothing to install"
  exit 0
fi
export DEBIAN_FRONTEND=noninteractive
# The packages' services would take the default ports: exit 101 forbids their start.
policy=/usr/sbin/policy-rc.d
if [ ! -e "$policy" ]; then
  printf '#!/bin/sh\nexit 101\n' > "$policy"
  chmod 755 "$policy"
  trap 'rm -f "$policy"' EXIT
fi
if ! apt-get update --quiet --quiet; then
  echo "interop: Debian's package lists cannot be had; trying with those that are here"
fi
install() {
  apt-get install --quiet --quiet --yes --no-install-recommends --option DPkg::Lock::Timeout=600 "$@" > /dev/null
}
if [ -n "$(dpkg --audit)$(ls /var/lib/dpkg/updates)" ]; then
  # What this cannot configure, apt completes.
  dpkg --configure --pending || true
  install --fix-broken
fi
install "${wanted[@]}"
echo "interop: installed ${wanted[*]}"
