// Loads and saves transactions while one log entry is executed, maintains their index keys, and
// reports the changes.
//
// For the live state, the history and rows, see docs/reference/glossary.md. A term here is a search term
// (state/terms.ts).
//
// Invariants
//   TT1. The index keys of a transaction follow from its content. Saving it replaces the old keys
//        by the new ones, so no old key is left.
//   TT2. The definition is written only when it changes.
//   TT3. Decoded transactions are cached. One is used only while the state still returns the very
//        byte arrays (by identity) that it was cached with. So the cache never changes a result.
//   TT4. In the live state, a transaction is two records: its definition and its state. A large
//        one is split into chunks ("parts") under two header records (transaction-parts.ts).
//   TT5. A transaction moves into the history when it ends, as one record with all its payloads, in
//        the entry that deletes it from the live state. If it changes afterwards, it gets a copy in
//        the live state again, and keeps that (state/history.ts). A very large one moves later
//        (deferred-history.ts).

import type {
  CommandEntry,
  OperationId,
  StatusListener,
  TransactionChange,
} from '../commands/index.ts';
import { isHeldBack, type Patterns } from '../patterns/index.ts';
import {
  decodeTransaction,
  definitionKey,
  encodeDefinition,
  encodeHistoryRecord,
  encodeState,
  endedMs,
  gidBytes,
  historyKey,
  historyRecordOf,
  IncompleteTransactionError,
  isInParts,
  type MutableState,
  NO_TERMS,
  SEARCH_START_KEY,
  searchStartMs,
  sharedBlockNumber,
  stateKey,
  termIndex,
  termsOf,
  watermarkOf,
} from '../state/index.ts';
import {
  concurrencyKeyOf,
  isFinal,
  isRetained,
  type Transaction,
  type TransactionDefinition,
} from '../transaction/index.ts';
import { assertValidChange } from './assertions.ts';
import type { CommandBudget } from './command-budget.ts';
import { updateKey, withQueueMark } from './concurrency-keys.ts';
import { isDeferred, markDeferredHistory } from './deferred-history.ts';
import { type SaveContext, withDerivedState } from './derived-state.ts';
import { writeErasure } from './erasure.ts';
import { writeTombstone } from './gid-reuse.ts';
import { expiresMs, historyIndexesOf, indexesOf } from './index-keys.ts';
import { withPauseQueued } from './pause-rules.ts';
import { erasePaymentRecords, updatePaymentRecords } from './payments/records.ts';
import { withoutEndedStart } from './start-payload.ts';
import type { RecordKeys, Records, TransactionCache } from './transaction-cache.ts';
import { type IsLarge, type PartsCache, TransactionParts } from './transaction-parts.ts';
import { type Relatives, reportToParent } from './typed-workflows/child-reports.ts';
import { orphanChildren } from './typed-workflows/orphans.ts';
import {
  deleteWorkflowProblem,
  updateWorkflowProblem,
} from './typed-workflows/workflow-problems.ts';

/** What the tables of all entries share. */
export interface TableDeps {
  readonly patterns: Patterns;
  readonly isLarge: IsLarge;
  readonly partsCache: PartsCache;
  readonly transactionCache: TransactionCache;
  readonly statusListeners: readonly StatusListener[];
  readonly budget: CommandBudget;
}

type Position = Pick<CommandEntry, 'timeMs' | 'aheadOfWallMs'> & {
  readonly term?: number;
};

interface SaveOptions {
  readonly opId?: OperationId;
  readonly dueMs?: number | undefined;
  /** It finished elsewhere and is only imported, so webhooks and metrics are not notified. */
  readonly isHistorical?: boolean;
  /** It was queued, and now gets its concurrency key. */
  readonly takesKey?: true;
}

export class TransactionTable {
  readonly #changes: TransactionChange[];
  readonly #state: MutableState;
  readonly #deps: TableDeps;
  readonly #parts: TransactionParts;
  readonly #term: number;
  readonly #timeMs: number;
  readonly #aheadOfWallMs: number;
  readonly #context: SaveContext & { readonly state: MutableState; readonly table: Relatives };
  #lastKeys: RecordKeys | undefined;
  /**
   * Whether the cluster keeps a history. Only true is cached: a command of this entry may start it.
   */
  #hasHistory = false;
  #searchStartMs: number | undefined;

  /** Adds to `changes`. */
  constructor(
    state: MutableState,
    deps: TableDeps,
    { term = 0, timeMs, aheadOfWallMs = 0 }: Position,
    changes: TransactionChange[],
  ) {
    this.#changes = changes;
    this.#state = state;
    this.#deps = deps;
    this.#parts = new TransactionParts(state, deps.partsCache, deps.budget);
    this.#term = term;
    this.#timeMs = timeMs;
    this.#aheadOfWallMs = aheadOfWallMs;
    this.#context = { state, table: this, patterns: deps.patterns, timeMs };
  }

  /** A command that spans transactions must then stop (command-budget.ts). */
  get isBudgetSpent(): boolean {
    return this.#deps.budget.isSpent;
  }

  load(gid: string): Transaction | undefined {
    const stored = this.#records(gid) ?? this.#historyRecords(gid);
    if (stored === undefined) return undefined;
    const { definition, state } = stored;
    if (isInParts(state)) return this.#parts.load(gid, definition, state);
    const known = this.#deps.transactionCache.get(gid);
    return known?.state === state && known.definition === definition
      ? known.transaction
      : decodeTransaction(definition, state);
  }

  /** Treats a transaction that lacks records as absent, so that it blocks no queue. */
  loadIfIntact(gid: string): Transaction | undefined {
    try {
      return this.load(gid);
    } catch (error) {
      if (error instanceof IncompleteTransactionError) return undefined;
      throw error;
    }
  }

  /** The encoded state, which changes with every change of the transaction. */
  readState(gid: string): Uint8Array | undefined {
    const bytes = this.#state.get(stateKey(gid));
    this.#deps.budget.spend(1, bytes?.length);
    return bytes;
  }

  /**
   * Loads what `remove` needs, which excludes the branch rows of a large transaction. Returns
   * undefined while the history has a record of it: removing the live copy would expose that older
   * version.
   */
  loadToRemove(gid: string): Transaction | undefined {
    const stored = this.#records(gid);
    if (stored === undefined || this.#historyRecords(gid) !== undefined) return undefined;
    const { definition, state } = stored;
    return isInParts(state)
      ? this.#parts.loadHeads(gid, definition, state)
      : decodeTransaction(definition, state);
  }

  #keysOf(gid: string): RecordKeys {
    if (this.#lastKeys?.gid !== gid) {
      const known = this.#deps.transactionCache.get(gid)?.keys;
      this.#lastKeys = known ?? { gid, definition: definitionKey(gid), state: stateKey(gid) };
    }
    return this.#lastKeys;
  }

  #records(gid: string): Records | undefined {
    const keys = this.#keysOf(gid);
    const definition = this.#state.get(keys.definition);
    const state = this.#state.get(keys.state);
    this.#deps.budget.spend(2, (definition?.length ?? 0) + (state?.length ?? 0));
    if (definition === undefined && state === undefined) return undefined;
    // A transaction that has lost one of them must not count as new: it would run again.
    if (definition === undefined || state === undefined) {
      throw new IncompleteTransactionError(gid, 'one of its two records');
    }
    return { definition, state };
  }

  #historyRecords(gid: string): Records | undefined {
    const record = historyRecordOf(this.#state, gid);
    if (record !== undefined)
      this.#deps.budget.spend(1, record.definition.length + record.state.length);
    return record;
  }

  /** Moves a finished transaction that is still live into the history, otherwise unchanged. */
  migrate(gid: string): void {
    const stored = this.#records(gid);
    if (stored === undefined) return;
    const { definition, state } = stored;
    if (this.#historyRecords(gid) !== undefined) return;
    const { writtenBytes } = this.#deps.budget;
    if (isInParts(state)) {
      const large = this.#parts.load(gid, definition, state);
      if (this.#mayEnterHistory(large)) this.#enterHistoryFromParts(large, large);
    } else {
      const small = decodeTransaction(definition, state);
      if (this.#mayEnterHistory(small)) this.#enterHistory(small, small, stored);
    }
    this.#deps.budget.wroteTransaction(writtenBytes);
  }

  /**
   * Replaces `before` and its index keys, and reports the change. The pattern sets the due time
   * unless the command does. If it throws, nothing is written.
   */
  save(before: Transaction | undefined, after: Transaction, by: SaveOptions = {}): Transaction {
    const emptied = withoutEndedStart(after);
    if (emptied !== undefined) return this.replace(before, emptied, by);
    const key = concurrencyKeyOf(after);
    if (key === undefined || by.takesKey === true) return this.#save(before, after, by);
    const [state, timeMs, aheadOfWallMs] = [this.#state, this.#timeMs, this.#aheadOfWallMs];
    const marked = withQueueMark(state, before, after);
    // A retry must not make a transaction due while it waits for its concurrency key, because
    // nothing would postpone it again.
    const saved = this.#save(before, marked, isHeldBack(marked) ? { ...by, dueMs: undefined } : by);
    updateKey({ state, table: this, term: this.#term, timeMs, aheadOfWallMs }, key, before, saved);
    return saved;
  }

  #save(before: Transaction | undefined, changed: Transaction, by: SaveOptions): Transaction {
    const derived = withDerivedState(this.#context, changed, { before, dueMs: by.dueMs });
    const saved = withPauseQueued(this.#state, before, derived);
    if (before !== undefined) assertValidChange(before, saved);
    const { writtenBytes } = this.#deps.budget;
    const stored = this.#store(before, saved);
    this.#deps.budget.wroteTransaction(writtenBytes);
    // An imported transaction gets a tombstone too. The record of a workflow's earlier run gets
    // none, because it is only a copy under a derived gid.
    if (isFinal(saved.state.status) && saved.state.lineage?.runOf === undefined)
      writeTombstone(this.#state, this, saved);
    updatePaymentRecords(this.#context, before, saved);
    if (by.isHistorical !== true) this.#propagate(before, saved, by.opId);
    return stored;
  }

  /** Updates everything else that depends on the stored transaction. */
  #propagate(
    before: Transaction | undefined,
    saved: Transaction,
    opId: OperationId | undefined,
  ): void {
    if (before?.state.status !== saved.state.status) {
      for (const listener of this.#deps.statusListeners)
        listener.statusChanged(this.#state, before?.state.status, saved, this.#timeMs);
    }
    // Listeners get the payloads that came with the command, even those stored out of line.
    this.#report(before, saved, opId);
    if (saved.definition.kind !== 'typedWorkflow') return;
    updateWorkflowProblem(this.#context, before, saved);
    // These save relatives, whose changes must be reported after this one.
    reportToParent(this, before, saved, this.#timeMs);
    if (saved.state.forced !== undefined && before?.state.forced === undefined)
      orphanChildren(this.#context, saved);
  }

  /**
   * Like `save`, but first deletes the stored parts. For continue-as-new, where `after` has new
   * branch rows and contains all its payloads (typed-workflows/continuation.ts).
   */
  replace(before: Transaction | undefined, after: Transaction, by: SaveOptions): Transaction {
    this.#deps.budget.spend(this.#parts.remove(after.definition.gid));
    return this.save(before, after, by);
  }

  /** Loads the payloads that are stored out of line. */
  withPayloads(definition: TransactionDefinition): TransactionDefinition {
    const whole = this.#parts.withPayloads(definition);
    if (whole === undefined) throw new IncompleteTransactionError(definition.gid, 'a payload');
    return whole;
  }

  #store(before: Transaction | undefined, after: Transaction): Transaction {
    const { gid } = after.definition;
    const wasFinished = before !== undefined && isFinal(before.state.status);
    if (wasFinished && this.#state.get(this.#keysOf(gid).state) === undefined) {
      this.#state.reindex(gidBytes(gid), historyIndexesOf(before), this.#indexesOf(after));
      return this.#write(undefined, after);
    }
    const entersHistory = !wasFinished && this.#mayEnterHistory(after);
    if (entersHistory && !this.#isInParts(before, after)) {
      const isChanged = before?.definition !== after.definition;
      const unchanged = isChanged ? undefined : this.#state.get(this.#keysOf(gid).definition);
      const definition = unchanged ?? encodeDefinition(after.definition);
      this.#enterHistory(before, after, { definition, state: encodeState(after.state) });
      return after;
    }
    if (entersHistory) {
      if (isDeferred(after)) markDeferredHistory(this.#state, expiresMs(after) ?? 0);
      else {
        const whole = this.#enterHistoryFromParts(before, after);
        if (whole !== undefined) return whole;
      }
    }
    const stored = this.#write(before, after);
    this.#writeIndexes(before, after);
    return stored;
  }

  /**
   * Whether the cluster keeps a history, and the transaction has finished but not expired
   * (state/history.ts).
   */
  #mayEnterHistory(transaction: Transaction): boolean {
    if ((expiresMs(transaction) ?? 0) <= this.#timeMs) return false;
    // The expiry of a history record cannot change.
    if (isRetained(transaction)) return false;
    this.#hasHistory ||= watermarkOf(this.#state) !== undefined;
    return this.#hasHistory;
  }

  /**
   * Moves a large transaction into the history. Returns undefined if a payload is missing: the
   * transaction then stays in the live state, to be discarded.
   */
  #enterHistoryFromParts(
    before: Transaction | undefined,
    after: Transaction,
  ): Transaction | undefined {
    const definition = this.#parts.withPayloads(after.definition);
    if (definition === undefined) return undefined;
    this.#deps.budget.spend(this.#parts.remove(definition.gid));
    const records = { definition: encodeDefinition(definition), state: encodeState(after.state) };
    this.#enterHistory(before, after, records);
    return { definition, state: after.state };
  }

  #enterHistory(before: Transaction | undefined, after: Transaction, records: Records): void {
    const keys = this.#keysOf(after.definition.gid);
    if (before !== undefined) {
      this.#state.delete(keys.definition);
      this.#state.delete(keys.state);
    }
    const content = {
      endedMs: endedMs(after.state),
      expiresMs: expiresMs(after) ?? 0,
      definition: records.definition,
      state: records.state,
    };
    const record = encodeHistoryRecord(after, content, this.#termsOf(after));
    this.#state.put(historyKey(keys.gid), record, true);
    const present = before === undefined ? [] : this.#indexesOf(before);
    this.#state.reindex(gidBytes(keys.gid), present, historyIndexesOf(after));
    this.#deps.transactionCache.delete(keys.gid);
  }

  #isInParts(before: Transaction | undefined, { definition }: Transaction): boolean {
    const isChanged = before?.definition !== definition;
    return this.#parts.has(definition.gid) || (isChanged && this.#deps.isLarge(definition));
  }

  #write(before: Transaction | undefined, after: Transaction): Transaction {
    if (this.#isInParts(before, after)) return this.#parts.save(before, after);
    const { definition, state } = after;
    const isNew = before === undefined;
    const isChanged = before?.definition !== definition;
    const keys = this.#keysOf(definition.gid);
    if (isChanged) this.#state.put(keys.definition, encodeDefinition(definition), isNew);
    const stateBytes = encodeState(state);
    this.#state.put(keys.state, stateBytes, isNew);
    this.#cache(after, keys, stateBytes);
    return after;
  }

  #cache(transaction: Transaction, keys: RecordKeys, state: Uint8Array): void {
    const { transactionCache } = this.#deps;
    // A long queue would fill the cache, and make every full garbage collection slower.
    const isIdle = isFinal(transaction.state.status) || isHeldBack(transaction);
    const definition = isIdle ? undefined : this.#state.get(keys.definition);
    if (definition === undefined) {
      transactionCache.delete(keys.gid);
      return;
    }
    const blockNumber = sharedBlockNumber();
    transactionCache.set(keys.gid, { keys, definition, state, transaction, blockNumber });
  }

  remove(transaction: Transaction): void {
    const { gid } = transaction.definition;
    this.#state.delete(definitionKey(gid));
    this.#state.delete(stateKey(gid));
    this.#deps.budget.spend(this.#parts.remove(gid));
    this.#state.reindex(gidBytes(gid), this.#indexesOf(transaction), []);
    this.#report(transaction, undefined, undefined);
  }

  /** Deletes a finished transaction, live or in the history. Its gid and its outcome stay. */
  erase(transaction: Transaction): void {
    const { gid } = transaction.definition;
    writeErasure(this.#state, transaction);
    deleteWorkflowProblem(this.#state, transaction);
    erasePaymentRecords(this.#state, transaction);
    if (this.#records(gid) !== undefined) this.remove(transaction);
    else this.#report(transaction, undefined, undefined);
  }

  /**
   * Replaces the old index keys by the new ones (TT1). Most saves change neither the status nor the
   * search terms, so the search index keys are then built only once.
   */
  #writeIndexes(before: Transaction | undefined, after: Transaction): void {
    const encodedGid = gidBytes(after.definition.gid);
    const hasSameTermKeys =
      before?.state.status === after.state.status &&
      isSameList(this.#termsOf(before), this.#termsOf(after));
    if (!hasSameTermKeys) {
      const present = before === undefined ? [] : this.#indexesOf(before);
      this.#state.reindex(encodedGid, present, this.#indexesOf(after));
      return;
    }
    const present = indexesOf(before);
    const wanted = indexesOf(after);
    if (isSameList(present, wanted)) return;
    // `reindex` needs complete lists, so the unchanged keys are on both sides.
    const termKeys = this.#termKeysOf(after);
    this.#state.reindex(
      encodedGid,
      concatenated(present, termKeys),
      concatenated(wanted, termKeys),
    );
  }

  #indexesOf(transaction: Transaction): readonly string[] {
    return concatenated(indexesOf(transaction), this.#termKeysOf(transaction));
  }

  #termKeysOf(transaction: Transaction): readonly string[] {
    const terms = this.#termsOf(transaction);
    if (terms.length === 0) return terms;
    const { status, createTimeMs } = transaction.state;
    return terms.map((term) => termIndex(term, status, createTimeMs));
  }

  /** Only transactions created since the search index began have terms (state/terms.ts). */
  #termsOf({ definition, state }: Transaction): readonly string[] {
    const terms = termsOf(definition);
    if (terms.length === 0) return terms;
    // Caching is safe: if a later command of this entry starts the index, that start is after the
    // entry's time.
    this.#searchStartMs ??= searchStartMs(this.#state.get(SEARCH_START_KEY));
    return state.createTimeMs >= this.#searchStartMs ? terms : NO_TERMS;
  }

  #report(
    before: Transaction | undefined,
    after: Transaction | undefined,
    opId: OperationId | undefined,
  ): void {
    const gid = after?.definition.gid ?? before?.definition.gid ?? '';
    this.#changes.push({ gid, before: before?.state.status, after, opId });
  }
}

function isSameList(one: readonly string[], other: readonly string[]): boolean {
  if (one === other) return true;
  return one.length === other.length && one.every((item, at) => item === other[at]);
}

/** Avoids a copy for the usual transaction, which has no search terms. */
function concatenated(prefixes: readonly string[], termKeys: readonly string[]): readonly string[] {
  return termKeys.length === 0 ? prefixes : prefixes.concat(termKeys);
}
