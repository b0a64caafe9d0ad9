// Reads the transactions and topics of a node of Assent 0.1 or 0.2: its stored state, plus a replay
// of the log entries that the state lacks. The state's record format has not changed since then.

import type { SnapshotMeta } from '../../raft/index.ts';
import { BackupError, countRecords, type ImportRecord } from '../backup/index.ts';
import type { InspectedLog } from '../log/index.ts';
import {
  decodeTopic,
  decodeTransaction,
  gidOfBytes,
  gidOfStateKey,
  isDefinitionKey,
  isTopicKey,
  type Key,
  sessionRange,
} from '../state/index.ts';
import type { StateImage, StatePair } from '../store/index.ts';
import { decodeCommand } from './commands.ts';
import { type CommandEntry, keysRead, replay } from './replay.ts';
import type { Tables } from './tables.ts';

export interface NodeState {
  /** The position of the last entry. */
  readonly meta: SnapshotMeta;
  /** The transactions that the replay has changed. */
  readonly replayedGids: readonly string[];
  readonly problems: readonly string[];
  records(): AsyncIterable<ImportRecord>;
}

/**
 * The log's tail is decoded in memory. It has about a second of writes, unless the state is lost.
 */
const TAIL_BYTES_MAX = 256 * 1024 ** 2;

/** Reads the whole state once. @throws {DATA_REFUSED, STATE_DAMAGED, LOG_DAMAGED} */
export async function readNodeState(log: InspectedLog, image: StateImage): Promise<NodeState> {
  const continues = log.state?.termAt(image.meta.index) === image.meta.term;
  const { meta, entries } = continues
    ? await readTail(log, image.meta)
    : { meta: image.meta, entries: [] };
  const wanted = new Set(entries.flatMap(({ commands }) => commands.flatMap(keysRead)));
  const sessions = sessionRange();
  const stored = new Map<Key, Uint8Array>();
  async function* pairs(): AsyncGenerator<StatePair, void> {
    for await (const [key, value] of image.pairs()) {
      if (wanted.has(key) || (key >= sessions.gte && key < sessions.lt)) stored.set(key, value);
      yield [key, value];
    }
  }
  const counts = await countRecords({ meta, pairs });
  const changes = replay(entries, stored);
  return {
    meta,
    replayedGids: [...changes.transactions].flatMap(([gid, after]) => (after ? [gid] : [])),
    problems: [...(continues ? [] : ['The log does not continue the state.']), ...counts.problems],
    records: () => recordsOf(image, changes),
  };
}

async function readTail(log: InspectedLog, start: SnapshotMeta) {
  const entries: CommandEntry[] = [];
  let meta = start;
  let bytes = 0;
  for await (const entry of log.entries(start.index + 1)) {
    const { index, term, timeMs } = entry;
    meta = { ...start, index, term, timeMs };
    if (entry.kind !== 'commands') continue;
    entries.push({ term, timeMs, commands: entry.commands.map(decodeCommand) });
    for (const { length } of entry.commands) bytes += length;
    if (bytes > TAIL_BYTES_MAX) {
      throw new BackupError(
        'DATA_REFUSED',
        `the log has more than ${TAIL_BYTES_MAX} bytes that the stored state lacks. Start the old cluster, wait until all nodes have caught up, and stop it with SIGTERM.`,
      );
    }
  }
  return { meta, entries };
}

async function* recordsOf(image: StateImage, changes: Tables): AsyncGenerator<ImportRecord, void> {
  // Definitions and states are both sorted by gid, so a second cursor joins them.
  const definitions = image.pairs()[Symbol.asyncIterator]();
  const nextDefinition = async (): Promise<StatePair | undefined> => {
    const next = await definitions.next();
    return next.done !== true && isDefinitionKey(next.value[0]) ? next.value : undefined;
  };
  let definition = await nextDefinition();
  for await (const [key, value] of image.pairs()) {
    const name = key.slice(1);
    if (isTopicKey(key) && !changes.topics.has(gidOfBytes(name))) {
      yield { topic: decodeTopic(gidOfBytes(name), value) };
    }
    const gid = gidOfStateKey(key);
    if (gid === undefined || changes.transactions.has(gid)) continue;
    while (definition !== undefined && definition[0].slice(1) < name) {
      definition = await nextDefinition();
    }
    // `countRecords` has already reported this transaction state without a definition as a problem.
    if (definition?.[0].slice(1) !== name) continue;
    yield { transaction: decodeTransaction(definition[1], value) };
  }
  for (const transaction of changes.transactions.values()) if (transaction) yield { transaction };
  for (const topic of changes.topics.values()) if (topic) yield { topic };
}
