// Logs which transactions are stuck, why, and when the next attempt is: one line for each, and
// another when the reason changes, or after an interval that doubles.
//
// Invariants: the lines per minute and the tracked transactions are bounded, and the excess is
// summarized in a line of its own. Nothing that a client or a participant wrote is logged but gid,
// branch id and address.

import { backoffMs } from '../../base/backoff.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { AppliedEntry } from '../../engine/commands/index.ts';
import type { EndedCall, TransactionObserver } from '../../engine/scheduler/index.ts';
import { redactedUrl, type Transaction } from '../../engine/transaction/index.ts';
import { NO_RECEIPT_KIND } from '../../shared/responses/receipts.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const FIRST_REPEAT_MS = 10 * MINUTE_MS;
const LINES_PER_MINUTE_MAX = 60;
const TRANSACTIONS_MAX = 4_096;
/**
 * Up to this many distinct reasons per transaction are logged at once. Further ones wait for the
 * next periodic repeat.
 */
const REASONS_MAX = 5;
const ADDRESS_LENGTH_MAX = 256;

class LogBackoff {
  #count = 0;
  #nextAtMs = Number.NEGATIVE_INFINITY;

  isDue(nowMs: number): boolean {
    return nowMs >= this.#nextAtMs;
  }

  logged(nowMs: number): void {
    this.#nextAtMs = nowMs + backoffMs(this.#count, FIRST_REPEAT_MS, DAY_MS);
    this.#count += 1;
  }
}

interface StuckEntry {
  /** The branch that the last line named. */
  branch: string;
  readonly reasons: Set<string>;
  readonly repeats: LogBackoff;
  failedAtMs: number;
}

/** Logs, with rate limits, the transactions whose calls fail and must be retried. */
export class StuckTransactions implements TransactionObserver {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The transactions that were logged as stuck, by gid, the least recently failing first. */
  readonly #stuck = new Map<string, StuckEntry>();
  readonly #overflow = new LogBackoff();
  #minuteStartMs = Number.NEGATIVE_INFINITY;
  #lineCount = 0;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  callEnded(ended: EndedCall): void {
    const reason = reasonOf(ended);
    if (reason !== undefined) this.#failed(ended, reason);
    else if (this.#stuck.size > 0) this.#responded(ended);
  }

  applied({ changes }: AppliedEntry): void {
    for (const { after } of changes) if (after !== undefined) this.changed(after);
  }

  /** Observes a transaction's state after a command. */
  changed({ state: { gid, status } }: Transaction): void {
    if (status !== 'succeed' && status !== 'failed') return;
    if (this.#stuck.delete(gid) && this.#mayWrite(this.#clock.monotonicMs())) {
      this.#logger.info({ gid, status }, 'a transaction that was stuck has ended');
    }
  }

  #failed(ended: EndedCall, reason: string): void {
    const { gid } = ended.call;
    const nowMs = this.#clock.monotonicMs();
    const known = this.#stuck.get(gid);
    if (known !== undefined) {
      known.failedAtMs = nowMs;
      this.#stuck.delete(gid);
      this.#stuck.set(gid, known);
      const isNew = !known.reasons.has(reason) && known.reasons.size < REASONS_MAX;
      if (!isNew && !known.repeats.isDue(nowMs)) return;
    }
    if ((known === undefined && !this.#hasCapacity(nowMs)) || !this.#mayWrite(nowMs)) {
      this.#logOverflow(nowMs);
      return;
    }
    const stuck = known ?? {
      branch: '',
      reasons: new Set<string>(),
      repeats: new LogBackoff(),
      failedAtMs: nowMs,
    };
    if (stuck.reasons.size < REASONS_MAX) stuck.reasons.add(reason);
    stuck.branch = branchOf(ended);
    stuck.repeats.logged(nowMs);
    this.#stuck.set(gid, stuck);
    const text = known === undefined ? 'a transaction is stuck' : 'a transaction is still stuck';
    const { call, attempt } = ended;
    const { type, branchId } = call;
    const [op, target] = [opOf(call), shownAddress(call.url)];
    const nextTryAt = this.#nextTryAt(ended);
    this.#logger.warn({ gid, type, branchId, op, target, error: reason, attempt, nextTryAt }, text);
  }

  #nextTryAt({ end, retryInMs }: EndedCall): string {
    if (retryInMs === undefined) return 'none';
    // The log is written before the state machine decides whether it parks the call.
    if (end.error?.kind === NO_RECEIPT_KIND) return 'none, if the call is parked';
    return new Date(Math.round(this.#clock.wallMs() + retryInMs)).toISOString();
  }

  #responded(ended: EndedCall): void {
    const { gid, branchId } = ended.call;
    if (this.#stuck.get(gid)?.branch !== branchOf(ended)) return;
    this.#stuck.delete(gid);
    if (!this.#mayWrite(this.#clock.monotonicMs())) return;
    this.#logger.info({ gid, branchId, op: opOf(ended.call) }, 'a transaction is no longer stuck');
  }

  /**
   * Makes room by evicting a transaction that has not failed for a day. It may have ended
   * unobserved, for example in entries that this node received as a snapshot.
   */
  #hasCapacity(nowMs: number): boolean {
    if (this.#stuck.size < TRANSACTIONS_MAX) return true;
    const [oldest] = this.#stuck;
    if (oldest === undefined || nowMs - oldest[1].failedAtMs <= DAY_MS) return false;
    return this.#stuck.delete(oldest[0]);
  }

  #logOverflow(nowMs: number): void {
    if (!this.#overflow.isDue(nowMs)) return;
    this.#overflow.logged(nowMs);
    this.#logger.warn(
      { count: this.#stuck.size },
      'more transactions are stuck than the log names; GET /api/dtmsvr/all lists all of them',
    );
  }

  #mayWrite(nowMs: number): boolean {
    if (nowMs - this.#minuteStartMs >= MINUTE_MS) {
      this.#minuteStartMs = nowMs;
      this.#lineCount = 0;
    }
    this.#lineCount += 1;
    return this.#lineCount <= LINES_PER_MINUTE_MAX;
  }
}

/** Returns undefined if the call does not indicate a stuck transaction. */
function reasonOf({ call, end, retryInMs }: EndedCall): string | undefined {
  if (end.kind === 'unknown') return end.reason ?? 'the call could not be sent';
  // A failure is final only for a saga's action and a message's check-back. Any other call is
  // retried until it succeeds, and so is stuck.
  const isRetried = end.kind === 'failure' && retryInMs !== undefined;
  return isRetried
    ? `responded that it failed; ${opOf(call)} is retried until it succeeds`
    : undefined;
}

function branchOf({ call }: EndedCall): string {
  return `${call.branchId} ${call.op}`;
}

/**
 * The op to log. That of a workflow's callback is the workflow's name, which is client input and
 * must not be logged.
 */
export function opOf({ type, op }: EndedCall['call']): string {
  return type === 'workflow' && op !== 'compensate' ? 'callback' : op;
}

/** Where a call goes, without its query, its fragment and its user information. */
export function shownAddress(url: string): string {
  const bare = redactedUrl(url);
  return bare.length <= ADDRESS_LENGTH_MAX ? bare : `${bare.slice(0, ADDRESS_LENGTH_MAX)}…`;
}
