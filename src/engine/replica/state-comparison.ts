// Anti-entropy check: the nodes compare their states in the background, one key range at a time.
//
// The leader appends a comparison request to the log, so that all nodes read the range at the same
// index. Each sends it a checksum. If one differs, the next request orders that node to rebuild.
//
// Owns: when the leader asks, when a node answers, and when it obeys.
// Does not own: the checksum (store/range-checksum.ts), who is wrong (verdict.ts), rebuilding
// (open-storage.ts).
//
// Invariants
//   SC1. A node is ordered to rebuild only if it was wrong about the same range twice in a row. A
//        bit that flips while a checksum is made or checked costs nobody its state.
//   SC2. An order counts only in the question that directly follows the one on which it rests, and
//        whoever obeys or recovers answers nothing. As every verdict needs a majority that agrees
//        (verdict.ts V1), a majority never rebuilds because of it, whoever leads.
//   SC3. An order counts only for the start of the node and for the state that gave the answer, and
//        only for a short time. So it is not obeyed again when the log is applied once more, nor
//        when other nodes may have failed since.
//   SC4. A node reads one range at a time. Questions that come meanwhile get no answer.

import { asError } from '../../base/errors.ts';
import type { Cancel, Clock, Fatal, Logger } from '../../base/ports.ts';
import { type Configuration, type LogIndex, memberIds, type NodeId } from '../../raft/index.ts';
import type { AppliedEntry, Comparison, ComparisonAnswer } from '../commands/index.ts';
import type { Consensus } from '../operations/index.ts';
import { HISTORY_INDEXES, type Key, type KeyRange, restOfKind } from '../state/index.ts';
import { checksumOfRange, type Store, type StoreConfig, StoreError } from '../store/index.ts';
import { judge } from './verdict.ts';

export interface StateComparisonDeps {
  readonly nodeId: NodeId;
  readonly bootId: number;
  readonly store: Store;
  readonly consensus: Pick<Consensus, 'propose' | 'leadership'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fatal: Fatal;
  /** False: the disk is nearly full, and no question should take what is left. */
  readonly hasRoom: () => boolean;
  readonly send: (to: NodeId, answer: ComparisonAnswer) => void;
  readonly rebuild: (context: Readonly<Record<string, unknown>>) => void;
}

/** Of the questions that this node has asked as the leader. */
export interface ComparisonStats {
  /** Every member has answered. */
  readonly completeCount: number;
  readonly differentCount: number;
  /** The checksums differed, and the faulty node could not be identified. */
  readonly undecidedCount: number;
}

/** A question of this leader whose answers are coming in. */
interface Round {
  readonly index: LogIndex;
  readonly range: Comparison['range'];
  /** Who was wrong about this range just before (SC1). */
  readonly suspect: NodeId | undefined;
  readonly answers: Map<NodeId, ComparisonAnswer>;
}

/** The last question that was applied here, and the circumstances in which it was. */
interface Asked {
  readonly index: LogIndex;
  readonly atMs: number;
  readonly generation: number;
  readonly configuration: Configuration;
}

/** A range is in memory as a whole, and its checksum is made in one event loop iteration. */
const RANGE_BYTES_MAX = 4 * 1024 * 1024;
/** One interval is for the answers, and one for the order. */
const ORDER_INTERVALS_MAX = 2;
/**
 * For this long after an order, a silent voter is probably rebuilding, and the next one waits for
 * it.
 */
const REBUILD_INTERVALS = 60;

export class StateComparison {
  readonly #deps: StateComparisonDeps;
  readonly #config: StoreConfig;
  readonly #stats = { completeCount: 0, differentCount: 0, undecidedCount: 0 };
  /** Every node keeps them, so that the next leader goes on there. */
  readonly #next: Record<'live' | 'history', Key> = { live: '', history: '' };
  #last: 'live' | 'history' = 'history';
  #round: Round | undefined;
  #asked: Asked | undefined;
  /** When the last order to any node was applied here. */
  #orderedAtMs = Number.NEGATIVE_INFINITY;
  #isProposing = false;
  #isReading = false;
  #isStopped = false;
  #cancel: Cancel | undefined;

  constructor(deps: StateComparisonDeps, config: StoreConfig) {
    this.#deps = deps;
    this.#config = config;
  }

  get stats(): ComparisonStats {
    return this.#stats;
  }

  start(): void {
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  // ---------------------------------------------------------------------------------- every node

  /** To be called when the entry is applied, and before the next one is. */
  applied({ index, term, comparison }: Pick<AppliedEntry, 'index' | 'term' | 'comparison'>): void {
    if (comparison === undefined || this.#isStopped) return;
    const { store, clock, consensus, logger, rebuild } = this.#deps;
    if (this.#mustObey(comparison.rebuild)) {
      this.stop();
      const context = { comparedIndex: this.#asked?.index };
      logger.error(context, 'the state differs from that of the majority; it will be rebuilt');
      rebuild(context);
      return;
    }
    if (comparison.rebuild !== undefined) this.#orderedAtMs = clock.monotonicMs();
    const { generation, apply } = store;
    this.#asked = {
      index,
      atMs: clock.monotonicMs(),
      generation,
      configuration: apply.configuration,
    };
    const { term: currentTerm, leaderId, recovering } = consensus.leadership();
    if (term !== currentTerm || leaderId === undefined || recovering || this.#isReading) return;
    void this.#answer(leaderId, index, comparison.range);
  }

  #mustObey(order: Comparison['rebuild']): boolean {
    const { nodeId, bootId, store, clock } = this.#deps;
    const asked = this.#asked;
    return (
      order?.nodeId === nodeId &&
      order.bootId === bootId &&
      order.index === asked?.index &&
      asked.generation === store.generation &&
      asked.configuration === store.apply.configuration &&
      clock.monotonicMs() - asked.atMs <= ORDER_INTERVALS_MAX * this.#config.compareIntervalMs
    );
  }

  async #answer(leaderId: NodeId, index: LogIndex, range: Comparison['range']): Promise<void> {
    const { nodeId, bootId, store, send, fatal } = this.#deps;
    this.#isReading = true;
    try {
      const { checksum, next } = await checksumOfRange(store, range);
      this.#last = range.gte < HISTORY_INDEXES.gte ? 'live' : 'history';
      this.#next[this.#last] = next;
      const answer = { index, bootId, checksum };
      if (leaderId === nodeId) this.answered(nodeId, answer);
      else send(leaderId, answer);
    } catch (error) {
      // The store has reported it if it is damage. A read that failed says nothing about what is
      // stored.
      if (error instanceof StoreError) return;
      fatal(asError(error), { index });
    } finally {
      this.#isReading = false;
    }
  }

  // ---------------------------------------------------------------------------------- the leader

  answered(from: NodeId, answer: ComparisonAnswer): void {
    const round = this.#round;
    if (round?.index !== answer.index) return;
    round.answers.set(from, answer);
    if (!this.#members().every((id) => round.answers.has(id))) return;
    this.#stats.completeCount += 1;
    this.#endRound(round);
  }

  #schedule(): void {
    this.#cancel?.();
    this.#cancel = this.#deps.clock.after(this.#config.compareIntervalMs, () => {
      this.#schedule();
      if (this.#round !== undefined) this.#endRound(this.#round);
      this.#ask({ range: this.#nextRange(), rebuild: undefined });
    });
  }

  #nextRange(): Comparison['range'] {
    const { compareKeysMax, scrubBytesMax } = this.#config;
    const bytesMax = Math.min(scrubBytesMax, RANGE_BYTES_MAX);
    // In turn, because a history that grows faster than it is compared would starve the live state.
    const hasHistory = this.#deps.store.metrics().history.fileCount > 0;
    const { live, history } = this.#next;
    const range = hasHistory && this.#last === 'live' ? restOfHistory(history) : restOfKind(live);
    return { ...range, limit: compareKeysMax, bytesMax };
  }

  #ask(comparison: Comparison, suspect?: NodeId): void {
    const { consensus, hasRoom } = this.#deps;
    if (this.#isStopped || this.#isProposing || !consensus.leadership().isLeader) return;
    if (this.#members().length < 2 || !hasRoom()) return;
    this.#isProposing = true;
    // An unscheduled comparison also gets a full interval for its responses.
    this.#schedule();
    consensus.propose({ kind: 'compare', comparison }, 'progress', (result) => {
      this.#isProposing = false;
      // The answers to an order are not checked. If it is not obeyed, questions would follow each
      // other without a pause.
      if (!result.accepted || comparison.rebuild !== undefined) return;
      this.#round = { index: result.index, range: comparison.range, suspect, answers: new Map() };
    });
  }

  #endRound({ index, range, suspect, answers }: Round): void {
    const { store, logger } = this.#deps;
    this.#round = undefined;
    const verdict = judge(answers, store.apply.configuration, this.#deps.nodeId);
    if (verdict.kind === 'equal') return;
    this.#stats.differentCount += 1;
    const checksums = Object.fromEntries(
      [...answers].map(([id, { checksum }]) => [id, checksum.toString(16)]),
    );
    if (verdict.kind === 'undecided') {
      this.#stats.undecidedCount += 1;
      logger.error(
        { comparedIndex: index, checksums, reason: verdict.reason },
        'the states of the nodes differ, and none is rebuilt; an operator must investigate',
      );
      return;
    }
    const { nodeId } = verdict;
    logger.warn(
      { comparedIndex: index, checksums, wrongNodeId: nodeId },
      'the state of a node differs from that of the majority',
    );
    if (this.#isAnotherRebuilding(answers)) return;
    const bootId = answers.get(nodeId)?.bootId;
    if (nodeId === suspect && bootId !== undefined) {
      this.#ask({ range, rebuild: { nodeId, bootId, index } });
    } else if (suspect === undefined) {
      this.#ask({ range, rebuild: undefined }, nodeId);
    }
  }

  #isAnotherRebuilding(answers: Round['answers']): boolean {
    const { clock, store } = this.#deps;
    const sinceMs = clock.monotonicMs() - this.#orderedAtMs;
    if (sinceMs > REBUILD_INTERVALS * this.#config.compareIntervalMs) return false;
    return store.apply.configuration.voters.some((id) => !answers.has(id));
  }

  #members(): readonly NodeId[] {
    return memberIds(this.#deps.store.apply.configuration);
  }
}

function restOfHistory(from: Key): KeyRange {
  const { gte, lt } = HISTORY_INDEXES;
  return from < gte || from >= lt ? HISTORY_INDEXES : { gte: from, lt };
}
