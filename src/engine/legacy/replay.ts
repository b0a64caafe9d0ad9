// For upgrades from version 0.1 or 0.2: replays the log entries that their stored state lacks.
// These entries hold commands, not the resulting state changes, and the current state machine would
// accept and reject different ones than 0.2 did. So this folder keeps the rules of 0.2 (commit
// b72f390), reduced to their state changes. Do not update them to match newer rules.

import { topicOf } from '../patterns/index.ts';
import { definitionKey, endedMs, type Key, stateKey, topicKey } from '../state/index.ts';
import { isFinal } from '../transaction/index.ts';
import { advance } from './advance.ts';
import type { Command, Request } from './commands.ts';
import { runRequest } from './operations.ts';
import { Sessions } from './sessions.ts';
import { Tables } from './tables.ts';

export interface CommandEntry {
  readonly term: number;
  readonly timeMs: number;
  readonly commands: readonly Command[];
}

/** `stored` has all sessions (which deduplicate retried operations), and the keys of `keysRead`. */
export function replay(
  entries: readonly CommandEntry[],
  stored: ReadonlyMap<Key, Uint8Array>,
): Tables {
  const tables = new Tables(stored);
  const sessions = new Sessions(stored);
  for (const { term, timeMs, commands } of entries) {
    tables.term = term;
    tables.timeMs = timeMs;
    for (const command of commands) run(tables, sessions, command);
  }
  return tables;
}

function run(tables: Tables, sessions: Sessions, command: Command): void {
  switch (command.kind) {
    case 'openSession':
      sessions.open(command.nodeId, command.bootId);
      return;
    case 'operation':
      if (sessions.admit(command)) runRequest(tables, command.request);
      return;
    case 'advance':
      advance(tables, command);
      return;
    case 'purge':
      for (const gid of command.gids) purge(tables, gid);
      return;
    case 'digest':
      return;
  }
}

function purge(tables: Tables, gid: string): void {
  const stored = tables.load(gid);
  if (stored === undefined || !isFinal(stored.state.status)) return;
  const expiresMs = endedMs(stored.state) + stored.definition.retentionMs;
  if (expiresMs <= tables.timeMs) tables.transactions.set(gid, undefined);
}

/** The keys of the transactions and topics that a command reads. */
export function keysRead(command: Command): readonly Key[] {
  const request = command.kind === 'operation' ? command.request : command;
  const keys = gidsOf(request).flatMap((gid) => [definitionKey(gid), stateKey(gid)]);
  return [...keys, ...topicsOf(request).map(topicKey)];
}

function gidsOf(request: Request | Command): readonly string[] {
  if ('input' in request) return [request.input.gid];
  if ('gids' in request) return request.gids;
  return 'gid' in request ? [request.gid] : [];
}

function topicsOf(request: Request | Command): readonly string[] {
  if ('topic' in request) return [request.topic];
  return 'input' in request
    ? (request.input.steps ?? []).flatMap((step) => topicOf(step) ?? [])
    : [];
}
