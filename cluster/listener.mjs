// Asks the system about a process, so that nothing is sent to an unrelated one, and a paused one is recognized too.
// Linux has /proc, and may lack lsof and ps. macOS has those two, and no /proc.

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

const HAS_PROC = process.platform === 'linux';
const LISTEN = '0A';
const TOOL_MS_MAX = 10_000;

/** Empty if the tool finds nothing. */
function outputOf(tool, ...words) {
  const { error, stdout } = spawnSync(tool, words, { encoding: 'utf8', timeout: TOOL_MS_MAX });
  if (error) throw new Error(`the cluster scripts need ${tool}, which failed: ${error.message}`);
  return stdout.trim();
}

/** The sockets that listen on `port`, as /proc/PID/fd names them. */
function listeners(port) {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const found = new Set();
  for (const table of ['/proc/net/tcp', '/proc/net/tcp6']) {
    for (const line of textOf(table).split('\n').slice(1)) {
      const columns = line.trim().split(/\s+/);
      if (columns[1]?.endsWith(suffix) && columns[3] === LISTEN)
        found.add(`socket:[${columns[9]}]`);
    }
  }
  return found;
}

function textOf(file) {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return ''; // no IPv6, or the process has ended
  }
}

export function listensOn(pid, port) {
  if (!HAS_PROC) {
    const selection = ['-a', '-p', `${pid}`, `-iTCP:${port}`, '-sTCP:LISTEN'];
    return outputOf('lsof', '-nP', '-t', ...selection) === `${pid}`;
  }
  const sockets = listeners(port);
  try {
    return readdirSync(`/proc/${pid}/fd`).some((fd) =>
      sockets.has(linkOf(`/proc/${pid}/fd/${fd}`)),
    );
  } catch {
    return false; // no such process
  }
}

function linkOf(file) {
  try {
    return readlinkSync(file);
  } catch {
    return ''; // closed meanwhile
  }
}

/** The letter of the process's state, or empty if there is no such process. */
function stateOf(pid) {
  if (!HAS_PROC) return outputOf('ps', '-o', 'state=', '-p', `${pid}`).slice(0, 1);
  return /^State:\s*(\w)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? '';
}

export function isPaused(pid) {
  return stateOf(pid) === 'T';
}

export function hasEnded(pid) {
  return !pid || stateOf(pid) === '';
}
