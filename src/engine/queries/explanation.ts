// One sentence about a transaction: how it has ended, or what it waits for (wait.ts). Pure.
// Terms: docs/reference/glossary.md.
//
// Invariants
//   XP1. The sentence contains nothing from a participant's response, and of a URL only the target
//       (scheme, host and port). So everybody may read it. (A paused path prefix may appear, but an
//       operator wrote that.)

import { isCancelled, pendingRollbackOf } from '../descriptions/index.ts';
import {
  committedSteps,
  isRollbackPending,
  lastingEndingOf,
  outcomeOf,
  sagaCancellationOf,
} from '../patterns/index.ts';
import {
  concurrencyKeyOf,
  isFinal,
  nameOfTransaction,
  preparedStartOf,
  type Transaction,
} from '../transaction/index.ts';
import type { QueryContext } from './context.ts';
import { namedEffectsOf } from './named-effects.ts';
import { effectsText, quoted, rollbackText, spanText, TYPE_NAMES } from './phrases.ts';
import { type Wait, waitOf } from './wait.ts';

interface Explanation extends Partial<Omit<Wait, 'cause' | 'event'>> {
  readonly sentence: string;
  readonly cause: Wait['cause'] | 'finished';
}

export function explain(transaction: Transaction, queryContext: QueryContext): Explanation {
  const { type, status } = transaction.state;
  const { nowMs } = queryContext;
  const subject = `The ${TYPE_NAMES[type]}${quoted(nameOfTransaction(transaction.definition))}`;
  if (isFinal(status))
    return {
      cause: 'finished',
      sentence: `${subject} ${endText(transaction, nowMs)}.${remainsText(transaction)}${keptKeyText(transaction, queryContext)}${contradictionText(queryContext)}`,
    };
  const { event, ...wait } = waitOf(transaction, queryContext);
  const { waitsFor, untilMs, unblock } = wait;
  const clauses = [`${subject} ${directionText(transaction)}waits for ${waitsFor}`];
  if (event !== undefined && untilMs !== undefined) {
    clauses.push(`${event} ${untilMs > nowMs ? `in ${spanText(untilMs - nowMs)}` : 'now'}`);
  }
  clauses.push(unblock === undefined ? 'nothing needs to be done' : `it continues when ${unblock}`);
  return { ...wait, sentence: `${clauses.join('; ')}.` };
}

function remainsText(transaction: Transaction): string {
  if (transaction.state.status !== 'failed') return '';
  return outcomeOf(transaction) === 'none'
    ? ' Everything that it did was undone.'
    : effectsText(transaction.state.gid, namedEffectsOf(transaction));
}

function contradictionText({ paymentProblemSteps = [] }: QueryContext): string {
  if (paymentProblemSteps.length === 0) return '';
  const steps = [...new Set(paymentProblemSteps)].join(', ');
  return ` But the provider has reported another result for ${steps}, which "assent stuck" shows.`;
}

function keptKeyText(transaction: Transaction, { lock }: QueryContext): string {
  if (lock?.isKept !== true || lock.holder !== transaction.state.gid) return '';
  return ` It keeps the concurrency key${quoted(concurrencyKeyOf(transaction))} until an operator runs "assent concurrency-key release".`;
}

function directionText(transaction: Transaction): string {
  const cancellation = sagaCancellationOf(transaction);
  if (cancellation === 'too_late') return 'is past its pivot, so it can only go forward, and ';
  if (cancellation === 'pending' || isRollbackPending(transaction.state))
    return 'must learn the outcome of a pivot before it undoes anything, and ';
  const pending = lastingEndingOf(transaction);
  if (pending !== undefined)
    return `ends at its next stopping point (${pending.reason}) unless it returns first, because a pivot has succeeded or may have, and `;
  if (pendingRollbackOf(transaction) !== undefined)
    return 'is rolled back unless its pivot succeeds, and ';
  return transaction.state.status === 'aborting' ? 'is rolling back and ' : '';
}

function endText(transaction: Transaction, nowMs: number): string {
  const { state } = transaction;
  const ago = `${spanText(nowMs - (state.finishTimeMs ?? state.rollbackTimeMs ?? state.updateTimeMs))} ago`;
  const start = preparedStartOf(transaction.definition);
  const started = start === undefined ? '' : ` by starting ${start.gid}`;
  if (state.status === 'succeed') return `succeeded ${ago}${started}, and waits for nothing`;
  if (state.forced !== undefined)
    return `was force-stopped ${ago}, so nothing more is called or undone`;
  const why = rollbackText(state.rollbackReason);
  const last = committedSteps(transaction).at(-1);
  const kept = last === undefined ? '' : `, keeps its committed steps up to ${last}`;
  if (isCancelled(transaction)) return `was cancelled ${ago}${kept}, and waits for nothing`;
  return `failed ${ago}${why === undefined ? '' : ` because ${why}`}${kept}, and waits for nothing`;
}
