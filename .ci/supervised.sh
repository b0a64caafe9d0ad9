#!/usr/bin/env bash
# supervised.sh FILE COMMAND…: runs a command in a process group, and writes its CPU time to FILE.
# The whole group ends with the command, or at a signal.
# It gets no session of its own: Linux would give that an equal share of the CPU, whatever its niceness.
file="$1"
shift

# SIGTERM first, so that an installer can clean up.
end_group() {
  trap '' TERM INT HUP
  kill -TERM -- "-$!" || return 0
  for _ in {1..20}; do
    kill -0 -- "-$!" || return 0
    sleep 0.1
  done
  kill -KILL -- "-$!"
} 2> /dev/null
trap end_group EXIT
trap 'exit 143' TERM INT HUP

set -m
"$@" &
set +m
wait $!
status=$?
times > "$file"
exit "$status"
