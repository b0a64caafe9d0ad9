#!/usr/bin/env bash
# Creates a CA, and certificates signed by it (docs/operations/certificates.md). Needs only openssl.
set -euo pipefail
umask 077

USAGE="usage: cluster/certificates.sh authority FOLDER
       cluster/certificates.sh api FOLDER NAME HOST...    for the APIs of a node, by every name and address that clients use
       cluster/certificates.sh peer FOLDER NAME [NODE...] for a node towards the other nodes; NODE binds it to an id, or to the host of a member
       cluster/certificates.sh client FOLDER NAME         for a service or a person
It writes FOLDER/NAME.pem and FOLDER/NAME-key.pem. They last for DAYS days: 365, or 3650 for an authority."

die() {
  echo "$1" >&2
  exit "${2:-1}"
}

kind="${1:-}" folder="${2:-}" name="${3:-authority}" days="${DAYS:-365}"
case "$kind $#" in
  '--help 1' | '-h 1') echo "$USAGE" && exit ;;
  'authority 2') days="${DAYS:-3650}" ;;
  'peer '*)
    (($# > 2)) || die "$USAGE" 2
    purposes=serverAuth,clientAuth names=DNS:assent-peer
    for node in "${@:4}"; do
      [[ $node =~ ^[A-Za-z0-9:._-]+$ ]] || die "NODE must be an id, a name or an address, not \"$node\"" 2
      if [[ $node =~ ^[0-9]+$ ]]; then names+=",URI:assent://node/$node"; else names+=",URI:assent://host/$node"; fi
    done
    ;;
  'client 3') purposes=clientAuth names="DNS:$name" ;;
  'api '*)
    (($# > 3)) || die "$USAGE" 2
    purposes=serverAuth names=
    for host in "${@:4}"; do
      [[ $host =~ ^[A-Za-z0-9*:._-]+$ ]] || die "HOST must be a name or an address, not \"$host\"" 2
      if [[ $host =~ ^[0-9.]+$|: ]]; then names+="${names:+,}IP:$host"; else names+="${names:+,}DNS:$host"; fi
    done
    ;;
  *) die "$USAGE" 2 ;;
esac
[[ $name =~ ^[A-Za-z0-9._-]+$ ]] || die "NAME may have letters, digits, dots, hyphens and underscores, and is \"$name\"" 2
[[ ! -e $folder/$name.pem ]] || die "$folder/$name.pem exists already; remove it, or choose another folder or name"

if [[ $kind == authority ]]; then
  mkdir -p "$folder"
  # Two CAs are trusted during a rotation, so they need distinct names.
  options=(-subj "/CN=Assent authority $(openssl rand -hex 4)"
    -addext 'basicConstraints=critical,CA:TRUE,pathlen:0' -addext 'keyUsage=critical,keyCertSign')
else
  [[ -e $folder/authority-key.pem ]] || die "$folder has no CA; create one with: cluster/certificates.sh authority $folder"
  options=(-subj "/CN=$name" -CA "$folder/authority.pem" -CAkey "$folder/authority-key.pem"
    -addext 'basicConstraints=critical,CA:FALSE' -addext 'keyUsage=critical,digitalSignature'
    -addext "extendedKeyUsage=$purposes" -addext "subjectAltName=$names")
fi
said="$(openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days "$days" \
  "${options[@]}" -keyout "$folder/$name-key.pem" -out "$folder/$name.pem" 2>&1)" ||
  die "openssl has failed (version 3 or later is needed): $said"
chmod 644 "$folder/$name.pem"
echo "wrote $folder/$name.pem and $folder/$name-key.pem, valid for $days days"
