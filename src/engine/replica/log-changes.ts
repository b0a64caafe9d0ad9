// Lists the transactions and collections that a range of log entries changed. Every node has the
// same entries, so any node can serve this.

import type { Entry } from '../../raft/index.ts';
import {
  collectionOfKey,
  decodeHistoryRecord,
  gidOfChangedKey,
  isHistoryKey,
  isTopicKey,
  type Key,
  statusOfState,
} from '../state/index.ts';
import type { TransactionStatus } from '../transaction/index.ts';
import { applyEffects } from './effects.ts';

interface LogChanges {
  /** Each changed transaction once, with its last status, or null if it was deleted. */
  readonly transactions: readonly {
    readonly gid: string;
    readonly status: TransactionStatus | null;
  }[];
  /** The names of the changed document collections (catalogs, journals), `topics` and `members`. */
  readonly collections: readonly string[];
}

export function changesOf(entries: readonly Entry[]): LogChanges {
  const states = new Map<string, Uint8Array | undefined>();
  const collections = new Set<string>();
  const note = (key: Key, value?: Uint8Array): void => {
    const gid = gidOfChangedKey(key);
    if (gid !== undefined)
      states.set(gid, value && isHistoryKey(key) ? decodeHistoryRecord(value).state : value);
    const collection = isTopicKey(key) ? 'topics' : collectionOfKey(key);
    if (collection !== undefined) collections.add(collection);
  };
  const ignore = (): undefined => undefined;
  const listener = { put: note, delete: note, get: ignore, reindex: ignore };
  for (const entry of entries) {
    if (entry.kind === 'configuration') collections.add('members');
    const content = entry.kind === 'commands' ? entry.commands[0] : undefined;
    if (content !== undefined) applyEffects(content, listener, ignore);
  }
  return {
    transactions: Array.from(states, ([gid, bytes]) => ({
      gid,
      status: bytes === undefined ? null : statusOfState(bytes),
    })),
    collections: [...collections],
  };
}
