#!/usr/bin/env bash
# Runs a command with its own loopback network and process table. Whatever it starts ends with it, even a daemon.
# The inner shell stays as process 1, to reap orphans.
exec unshare --net --ipc --pid --fork --kill-child --mount-proc \
  bash -c 'PATH="$PATH:/usr/sbin" ip link set lo up && "$@"; exit' isolated "$@"
