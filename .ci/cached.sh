#!/usr/bin/env bash
# cached.sh FOLDER COMMAND…: runs `COMMAND… FOLDER` to fill the folder, unless that has succeeded before.
# Conda and venv record their own path, so the folder is marked as complete instead of being renamed.
set -euo pipefail
folder="${1:?usage: cached.sh FOLDER COMMAND…}"
shift
# Some tests run the installed programs as another user.
umask 022

# Another clone may be filling the same folder.
exec 9> "$folder.lock"
flock 9
[[ ! -e "$folder/.complete" ]] || exit 0
rm -rf "$folder"
"$@" "$folder"
sync --file-system "$folder"
touch "$folder/.complete"
