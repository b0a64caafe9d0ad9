// Counts unfinished and stuck transactions. The first count reads them and keeps a summary of
// each; later counts read only those that changed.
//
// Invariants
//   SU1. When the indexes have been scanned, every unfinished transaction has a current summary or
//        is marked as unread, unless SU4 exempts it or something was dropped for lack of capacity.
//        A count is marked as complete only if nothing is unread and nothing was dropped.
//   SU2. Memory and the time of one count are bounded. A count whose time is up is continued by the
//        next one.
//   SU3. Transactions that only wait, such as sleeping workflows, have a bound of their own. So
//        however many there are, they hide no stuck one.
//   SU4. If there are many workflows, those that have no failed call and are due beyond the horizon
//        (`HORIZON_MS` from now) are counted without being read (open-workflows.ts). Each count
//        advances the horizon, and reads the workflows that are now due before it.
//   SU5. The backlog, which is the workflows that are due and have no failed call, is read last. A
//        count may read only a part of it, and so finds every failed or parked call at a bounded cost.

import type { Clock } from '../../base/ports.ts';
import { TimeSlice } from '../../base/time-slice.ts';
import {
  activeRange,
  IncompleteTransactionError,
  type ReadableState,
  readTransactionSync,
  type StateReader,
} from '../state/index.ts';
import type { Transaction } from '../transaction/index.ts';
import {
  awakeScans,
  dueScan,
  type IndexScan,
  listingScans,
  maySleep,
  UNFINISHED_KINDS,
} from './awake.ts';
import type { QueryContext } from './context.ts';
import { MANY_WORKFLOWS, type OpenWorkflows } from './open-workflows.ts';
import { Summaries } from './summaries.ts';
import { type Summary, summaryOf, type Tally, tallyOf } from './tally.ts';

export interface UnfinishedCounterDeps {
  readonly store: {
    readonly apply: ReadableState;
    readonly reader: Pick<StateReader, 'range'>;
    readonly appliedIndex: number;
  };
  readonly workflows: OpenWorkflows;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly queryContext: () => QueryContext;
}

export interface CountBounds {
  readonly timeMsMax?: number;
  /** How many workflows of the backlog are read (SU5). Default: all. */
  readonly backlogMax?: number;
}

export interface Count extends Tally {
  readonly isComplete: boolean;
  readonly index: number;
}

/** The bound on the total `weightOf` of the summaries kept in memory. */
const WEIGHT_MAX = 100_000;
/**
 * The bound on sleeping transactions (those that wait for over `ASLEEP_MS_MIN`), as a multiple of
 * `WEIGHT_MAX`.
 */
const ASLEEP_FACTOR = 5;
const ASLEEP_MS_MIN = 60_000;
/**
 * How far ahead the scans look (SU4). It exceeds the longest time for which a transaction is parked
 * (docs/reference/glossary.md), because the stuck index does not list parked ones.
 */
const HORIZON_MS = 25 * 3_600_000;
const COUNT_MS_MAX = 4_000;
const KEYS_PER_PAGE = 1_000;
const PACE = { workMs: 4, pauseMs: 2 };

export class UnfinishedCounter {
  readonly #deps: UnfinishedCounterDeps;
  readonly #weightMax: number;
  readonly #summaries = new Summaries();
  readonly #unread = new Set<string>();
  /** The unread workflows of the backlog, which are not in `#unread`. */
  readonly #backlog = new Set<string>();
  /** The gids of the sleeping transactions, which have a bound of their own (SU3). */
  readonly #asleep = new Set<string>();
  #hasDroppedAsleep = false;
  /** The total weight of the other summaries. */
  #weight = 0;
  /** The gids of the summaries that `deps.workflows` counts too. */
  readonly #workflows = new Set<string>();
  /** The remaining index scans, or undefined if they must start over. */
  #scans: IndexScan[] | undefined;
  #backlogScans: readonly IndexScan[] = [];
  /** The horizon is infinite if there were few workflows. */
  #horizonMs = Number.POSITIVE_INFINITY;
  #hasDropped = false;
  #counting: Promise<Count> | undefined;
  /** How many more workflows of the backlog the count in progress may read. */
  #backlogLeft = 0;

  constructor(deps: UnfinishedCounterDeps, weightMax = WEIGHT_MAX) {
    this.#deps = deps;
    this.#weightMax = weightMax;
  }

  changed(gid: string, isOfBacklog = false): void {
    this.ended(gid);
    if (this.#capacity() > 0) (isOfBacklog ? this.#backlog : this.#unread).add(gid);
    else this.#hasDropped = true;
  }

  ended(gid: string): void {
    this.#forget(gid);
    this.#unread.delete(gid);
    this.#backlog.delete(gid);
  }

  /** The counter receives no more changes, so a count in progress cannot be complete. */
  abandon(): void {
    this.#hasDropped = true;
  }

  /**
   * Concurrent callers share one count. It reflects the state at its end, so none is stale, and it
   * reads as much of the backlog as any of them asks for.
   */
  count({
    timeMsMax = COUNT_MS_MAX,
    backlogMax = Number.POSITIVE_INFINITY,
  }: CountBounds = {}): Promise<Count> {
    this.#backlogLeft = Math.max(this.#backlogLeft, backlogMax);
    this.#counting ??= this.#count(timeMsMax).finally(() => {
      this.#counting = undefined;
      this.#backlogLeft = 0;
    });
    return this.#counting;
  }

  async #count(timeMsMax: number): Promise<Count> {
    const { clock, store, workflows, queryContext } = this.#deps;
    const untilMs = clock.monotonicMs() + timeMsMax;
    const { nowMs } = queryContext();
    if (this.#hasDropped && this.#capacity() > this.#weightMax / 10) {
      this.#hasDropped = false;
      this.#scans = undefined;
    }
    if (this.#hasDroppedAsleep && this.#asleep.size < (ASLEEP_FACTOR * this.#weightMax) / 2) {
      this.#hasDroppedAsleep = false;
      this.#scans = undefined;
    }
    await workflows.step();
    const oldestWorkflowMs = await workflows.oldestMs();
    const scans = this.#planScans(Math.floor(nowMs));
    for (const { gid, blockers } of this.#summaries.expiredAt(nowMs))
      this.changed(gid, this.#workflows.has(gid) && blockers.length === 0);
    await this.#catchUp(scans, untilMs);
    const isComplete =
      this.#unread.size + this.#backlog.size + scans.length + this.#backlogScans.length === 0 &&
      workflows.isComplete &&
      !this.#hasDropped &&
      !this.#hasDroppedAsleep;
    const tally = tallyOf(this.#summaries.merged(), queryContext());
    const unseen = Math.max(0, workflows.count - this.#workflows.size);
    return {
      ...tally,
      byStatus: { ...tally.byStatus, prepared: tally.byStatus.prepared + unseen },
      oldestMs: unseen > 0 ? Math.min(tally.oldestMs, oldestWorkflowMs) : tally.oldestMs,
      isComplete,
      index: store.appliedIndex,
    };
  }

  async #catchUp(scans: IndexScan[], untilMs: number): Promise<void> {
    const { clock, workflows } = this.#deps;
    const timeSlice = new TimeSlice(clock, PACE);
    while (clock.monotonicMs() < untilMs) {
      const [backlogScan] = this.#backlogScans;
      this.#read(this.#unread, timeSlice);
      if (this.#unread.size > 0) await timeSlice.yieldIfOver();
      else if (scans[0] !== undefined && !this.#hasDropped)
        scans.splice(0, 1, ...(await this.#scan(scans[0], false)));
      else if (!workflows.isComplete) await workflows.step();
      else if (this.#backlogLeft > 0 && this.#backlog.size > 0) {
        this.#backlogLeft -= this.#read(this.#backlog, timeSlice, this.#backlogLeft);
        await timeSlice.yieldIfOver();
      } else if (this.#backlogLeft > 0 && backlogScan !== undefined && !this.#hasDropped)
        this.#backlogScans = await this.#scan(backlogScan, true);
      else break;
    }
  }

  /** Plans the index scans, which skip workflows that sleep beyond the horizon (SU4). */
  #planScans(nowMs: number): IndexScan[] {
    const horizonMs = nowMs + HORIZON_MS;
    if (this.#scans === undefined) {
      const areMany = this.#deps.workflows.count >= MANY_WORKFLOWS;
      const others = UNFINISHED_KINDS.filter((kind) => !maySleep(kind)).flatMap(listingScans);
      this.#horizonMs = areMany ? horizonMs : Number.POSITIVE_INFINITY;
      this.#scans = areMany
        ? [...awakeScans(nowMs, horizonMs), ...others]
        : [{ ...dueScan(0, 0), ...activeRange() }];
      this.#backlogScans = areMany ? [dueScan(0, nowMs)] : [];
    } else if (horizonMs > this.#horizonMs && this.#scans.length === 0) {
      this.#scans.push(dueScan(this.#horizonMs, horizonMs));
      this.#horizonMs = horizonMs;
    }
    return this.#scans;
  }

  /**
   * Scans a page, and returns the rest of the range. `changed` catches a transaction that moves in
   * the index meanwhile.
   */
  async #scan({ gte, lt, gidOf }: IndexScan, isOfBacklog: boolean): Promise<readonly IndexScan[]> {
    const pairs = await this.#deps.store.reader.range({ gte, lt, limit: KEYS_PER_PAGE });
    for (const [key] of pairs) {
      const gid = gidOf(key);
      if (!this.#summaries.has(gid) && !this.#unread.has(gid)) this.changed(gid, isOfBacklog);
    }
    const last = pairs[KEYS_PER_PAGE - 1];
    return last === undefined ? [] : [{ gte: `${last[0]}\x00`, lt, gidOf }];
  }

  /** Returns how many it has read. */
  #read(gids: Set<string>, timeSlice: TimeSlice, countMax = Number.POSITIVE_INFINITY): number {
    const { store, queryContext } = this.#deps;
    const { nowMs } = queryContext();
    let count = 0;
    for (const gid of gids) {
      const transaction = readSync(store.apply, gid);
      const summary = transaction && summaryOf(transaction, nowMs);
      gids.delete(gid);
      count += 1;
      if (transaction && summary) this.#addSummary(transaction, summary, nowMs);
      if (timeSlice.isOver || count >= countMax) break;
    }
    return count;
  }

  #addSummary({ state }: Transaction, summary: Summary, nowMs: number): void {
    const { gid, dueMs = 0 } = state;
    const isClear = summary.blockers.length + summary.ifHeld.length === 0;
    if (maySleep(state) && isClear && dueMs >= this.#horizonMs) return;
    this.#keep(summary, nowMs);
    if (maySleep(state) && this.#summaries.has(gid)) this.#workflows.add(gid);
  }

  #keep(summary: Summary, nowMs: number): void {
    const { gid, blockers, ifHeld, validUntilMs } = summary;
    if (blockers.length + ifHeld.length === 0 && validUntilMs > nowMs + ASLEEP_MS_MIN) {
      if (this.#asleep.size >= ASLEEP_FACTOR * this.#weightMax) this.#hasDroppedAsleep = true;
      else {
        this.#summaries.add(summary);
        this.#asleep.add(gid);
      }
      return;
    }
    if (this.#weight + weightOf(summary) > this.#weightMax) {
      this.#hasDropped = true;
      return;
    }
    this.#summaries.add(summary);
    this.#weight += weightOf(summary);
  }

  #forget(gid: string): void {
    const summary = this.#summaries.remove(gid);
    if (summary === undefined) return;
    this.#workflows.delete(gid);
    if (!this.#asleep.delete(gid)) this.#weight -= weightOf(summary);
  }

  #capacity(): number {
    return this.#weightMax - this.#weight - this.#unread.size - this.#backlog.size;
  }
}

/** A transaction that waits for several target services counts as that many transactions. */
function weightOf({ blockers, ifHeld }: Summary): number {
  return Math.max(1, blockers.length + ifHeld.length);
}

/** Returns undefined for a transaction of which some stored records are missing. */
function readSync(state: ReadableState, gid: string): Transaction | undefined {
  try {
    return readTransactionSync(state, gid, 'withoutPayloads');
  } catch (error) {
    if (error instanceof IncompleteTransactionError) return undefined;
    throw error;
  }
}
