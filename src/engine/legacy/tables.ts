// The transactions and topics, held in memory, that are read and changed while the log of version
// 0.1 or 0.2 is replayed for an upgrade (replay.ts).

import { createPatterns } from '../patterns/index.ts';
import {
  decodeTopic,
  decodeTransaction,
  definitionKey,
  gidProblem,
  type Key,
  stateKey,
  type Topic,
  topicKey,
  topicProblem,
} from '../state/index.ts';
import type { Transaction, TransactionState } from '../transaction/index.ts';

const PATTERNS = createPatterns();

export class Tables {
  /** Changes by gid, and by name. An undefined value marks a deletion. */
  readonly transactions = new Map<string, Transaction | undefined>();
  readonly topics = new Map<string, Topic | undefined>();
  /** The time and term of the entry that is being replayed. */
  timeMs = 0;
  term = 0;
  readonly #stored: ReadonlyMap<Key, Uint8Array>;

  constructor(stored: ReadonlyMap<Key, Uint8Array>) {
    this.#stored = stored;
  }

  load(gid: string): Transaction | undefined {
    if (gidProblem(gid) !== undefined) return undefined;
    if (this.transactions.has(gid)) return this.transactions.get(gid);
    const definition = this.#stored.get(definitionKey(gid));
    const state = this.#stored.get(stateKey(gid));
    return definition && state && decodeTransaction(definition, state);
  }

  /**
   * Saves the transaction. No replayed command depends on its due time, so by default that is
   * computed by the current version's rules, which the current scheduler expects.
   */
  save(transaction: Transaction, dueMs?: number): void {
    const { gid, kind } = transaction.definition;
    const due = dueMs ?? PATTERNS[kind]?.dueMs(transaction, this.timeMs);
    this.transactions.set(gid, withState(transaction, { dueMs: due }));
  }

  /** Saves `changes` with the entry's time as the time of the update. */
  update(stored: Transaction, changes: Partial<TransactionState>, dueMs?: number): Transaction {
    const after = withState(stored, { ...changes, updateTimeMs: this.timeMs });
    this.save(after, dueMs);
    return after;
  }

  loadTopic(name: string): Topic | undefined {
    if (topicProblem(name) !== undefined) return undefined;
    if (this.topics.has(name)) return this.topics.get(name);
    const bytes = this.#stored.get(topicKey(name));
    return bytes && decodeTopic(name, bytes);
  }
}

export function withState(
  { definition, state }: Transaction,
  changes: Partial<TransactionState>,
): Transaction {
  return { definition, state: { ...state, ...changes } };
}
