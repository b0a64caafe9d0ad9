// Checks that the open-file limit covers the settings. Node raises the soft limit as far as it may.
// At the limit a node refuses connections, and exits if it cannot open a file that it needs.

import { readFileSync } from 'node:fs';
import type { Config } from '../config/index.ts';

/** File descriptors for LevelDB, the Raft log, files of finished transactions, and peers. */
const OTHER_FILES = 2_000;

type Settings = Pick<Config, 'api' | 'participants'>;

/** `limits` is the content of /proc/self/limits. */
function openFilesMaxIn(limits: string): number {
  return Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
}

/** What to tell the operator, if anything. */
export function openFilesWarning(config: Settings, limits: string): string | undefined {
  const { api, participants } = config;
  const limit = openFilesMaxIn(limits);
  const needed = 2 * api.connectionsMax + participants.callsMax + OTHER_FILES;
  if (limit >= needed) return undefined;
  return `the process may open ${limit} files and connections, and may need ${needed}: api.connectionsMax is ${api.connectionsMax} for each of two ports, and participants.callsMax is ${participants.callsMax}, of which it uses ${callsMaxOf(config, limits)}; raise the limit of open files, or lower these settings`;
}

/**
 * The limit of concurrent calls to services. They get the file descriptors that client connections
 * leave, or half of all if that is more.
 */
export function callsMaxOf({ api, participants }: Settings, limits: string): number {
  const limit = openFilesMaxIn(limits);
  const left = limit - 2 * api.connectionsMax - OTHER_FILES;
  return Math.min(participants.callsMax, Math.max(left, Math.floor(limit / 2)));
}

/** Empty on systems without /proc. */
export function processLimits(): string {
  try {
    return readFileSync('/proc/self/limits', 'utf8');
  } catch {
    return '';
  }
}
