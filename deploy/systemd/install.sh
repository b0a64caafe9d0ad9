#!/bin/sh
# Installs a node from the folder that `assent init` wrote for this machine, and starts it (docs/deployment.md).
# It is idempotent. It never restarts a running node, and never replaces a file that was edited on this machine.
set -eu
umask 077

USAGE="usage: install.sh [ARCHIVE]
ARCHIVE is a release, such as assent-1.2.3-linux-x64.tar.gz. Without it, assent-node must be installed already."
ETC=/etc/assent
STATE=/var/lib/assent
DROP_INS=/etc/systemd/system/assent.service.d
# Copies of what this script has installed, by which it recognizes edits.
INSTALLED=$ETC/.installed
CERTIFICATES="authority.pem api.pem api-key.pem peer.pem peer-key.pem"
# A service does not see home directories.
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

die() {
  echo "install.sh: $1" >&2
  exit "${2:-1}"
}

same() { [ -f "$1" ] && [ -f "$2" ] && [ "$(sha256sum <"$1")" = "$(sha256sum <"$2")" ]; }

# Whether two files of CAs have one in common. A rotation keeps the old CA until the new one is everywhere.
share_authority() {
  {
    for file in "$1" "$2"; do tr -d '\r\n' <"$file" | grep -o 'BEGIN CERTIFICATE-----[^-]*' | sort -u; done
  } | sort | uniq -d | grep -q .
}

check_machine() {
  [ "$(id -u)" = 0 ] || die "run this as root"
  [ -d /run/systemd/system ] || die "this machine does not run systemd"
  [ "$(systemctl --version | sed -n '1s/^systemd \([0-9]*\).*/\1/p')" -ge 247 ] ||
    die "systemd 247 or later is needed, to pass the admin token"
  for file in $CERTIFICATES admin-token endpoints node.yaml assent.service sysusers.conf reserve-ports.sh; do
    [ -s "$here/$file" ] || die "$here/$file is missing or empty; copy the whole folder that 'assent init' wrote for this host"
  done
  if grep -q "^ *signingKeysFile: *$ETC/signing-keys.json" "$here/node.yaml" && [ ! -s "$here/signing-keys.json" ]; then
    die "$here/signing-keys.json is missing or empty; copy the whole folder that 'assent init' wrote for this host"
  fi
  if [ -d $INSTALLED ]; then
    if [ -f $ETC/authority.pem ] && ! share_authority "$here/authority.pem" $ETC/authority.pem; then
      die "nothing was changed, because this machine has a node of another cluster"
    fi
    if [ -f $INSTALLED/endpoints ] && ! same "$here/endpoints" $INSTALLED/endpoints; then
      die "nothing was changed, because this machine is $(cat $INSTALLED/endpoints), and the folder is for $(cat "$here/endpoints")"
    fi
  elif [ -e $ETC/node.yaml ] || [ -e $STATE/data ]; then
    die "nothing was changed, because $ETC or $STATE has a node that this script did not install"
  fi
}

# Each release gets its own folder, so a running node keeps its files.
install_archive() {
  [ -f "$1" ] || die "$1 is not a file" 2
  [ -d /opt/assent ] || install -d -m 755 /opt/assent
  work=$(mktemp -d /opt/assent/.unfinished-XXXXXX)
  trap 'rm -rf "$work"' EXIT
  tar -xzpf - -C "$work" --strip-components=1 --no-same-owner <"$1" || die "$1 cannot be unpacked"
  (cd "$work" && sha256sum --quiet --check SHA256SUMS) || die "$1 is damaged, or is no release of Assent"
  chmod 755 "$work"
  version=$("$work/bin/assent-node" --version) || die "$1 does not run on this machine"
  release=/opt/assent/$version-$(sha256sum <"$work/SHA256SUMS" | cut -c 1-8)
  [ -d "$release" ] || mv -T "$work" "$release"
  sync -f "$release"
  [ "$(readlink /usr/local/bin/assent-node)" = "$release/bin/assent-node" ] || needs_restart=yes
  ln -sf "$release/bin/assent" "$release/bin/assent-node" /usr/local/bin/
}

# put NAME TARGET MODE GROUP: replaces the target in one step.
put() {
  install -m "$3" -g "$4" "$here/$1" "$2.unfinished"
  mv -f "$2.unfinished" "$2"
}

# The same for a file that a node reads only at its start, and that an operator may edit.
put_unless_edited() {
  if [ ! -e "$2" ] || same "$2" "$INSTALLED/$1"; then
    same "$here/$1" "$2" || needs_restart=yes
    put "$@"
  elif ! same "$here/$1" "$2"; then
    same "$here/$1" "$INSTALLED/$1" || echo "install.sh: $2 was edited on this machine, and is kept; compare it with $here/$1" >&2
    return 0
  fi
  put "$1" "$INSTALLED/$1" 600 root
}

# The default ports lie in the range that the kernel gives to outgoing connections.
reserve_ports() {
  ports=$(assent-node --config $ETC/node.yaml --print-config |
    sed -n -E 's/^ +(http|grpc|peer|monitoring)Port: ([1-9][0-9]*).*/\2/p' | paste -s -d ' ' -)
  [ -n "$ports" ] || return 0
  put reserve-ports.sh $ETC/reserve-ports.sh 644 root
  install -d -m 755 $DROP_INS
  # "+" runs it outside the sandbox, and with "-" the node starts even if it fails.
  printf '[Service]\nExecStartPre=-+/bin/sh %s %s\n' $ETC/reserve-ports.sh "$ports" >$DROP_INS/ports.conf
  chmod 644 $DROP_INS/ports.conf
  sh $ETC/reserve-ports.sh $ports || echo "install.sh: the ports $ports could not be reserved" >&2
}

case "${1:-}" in
  -h | --help) echo "$USAGE" && exit ;;
  -*) die "$USAGE" 2 ;;
esac
[ $# -le 1 ] || die "$USAGE" 2
here=$(dirname "$(readlink -f "$0")")
needs_restart=no

check_machine
[ $# = 0 ] || install_archive "$1"
command -v assent-node >/dev/null || die "assent-node is not in /usr/local/bin or /usr/bin; name a release archive" 2
assent-node --config "$here/node.yaml" --print-config >/dev/null || die "no setting was changed" 78

install -D -m 644 "$here/sysusers.conf" /etc/sysusers.d/assent.conf
systemd-sysusers /etc/sysusers.d/assent.conf
install -d -m 700 -o assent -g assent $STATE
install -d -m 750 -g assent $ETC
# Only the first installation may bootstrap. If the disk is lost later, the node waits to be replaced.
if [ ! -d $INSTALLED ] && [ -e "$here/bootstrap" ]; then install -m 600 -o assent -g assent /dev/null $STATE/bootstrap; fi
install -d -m 700 $INSTALLED

for file in $CERTIFICATES; do put "$file" "$ETC/$file" 640 assent; done
[ ! -s "$here/signing-keys.json" ] || put signing-keys.json $ETC/signing-keys.json 640 assent
put_unless_edited endpoints $ETC/endpoints 640 assent
put_unless_edited admin-token $ETC/admin-token 600 root
put_unless_edited node.yaml $ETC/node.yaml 640 assent
put_unless_edited assent.service /etc/systemd/system/assent.service 644 root
reserve_ports
sync -f $ETC $STATE

systemctl daemon-reload
systemctl enable --quiet assent
if systemctl is-active --quiet assent; then
  systemctl reload assent
  echo "The node has been told to reload its certificates."
  [ $needs_restart = no ] || echo "Its program or settings have changed. Apply them on one machine at a time: systemctl restart assent"
elif systemctl start assent; then
  echo "The node has started, and is $(systemctl show --value --property StatusText assent)"
else
  journalctl --unit assent --priority warning --lines 10 --output cat --no-pager >&2
  die "the node has not started"
fi
echo "Delete $here, which has keys and the admin token."
