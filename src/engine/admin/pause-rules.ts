// Sets and ends the rules that pause chosen transactions (execution/pause-rules.ts).

import { type AdminOutcome, impossible, type RejectedRepair, reject } from '../commands/index.ts';
import { type AdminContext, asResumed } from '../execution/index.ts';
import {
  type Catalog,
  PAUSE_RULES,
  PausedQueue,
  type PauseRule,
  RESUMES,
  type ReadableState,
  SELECTOR_CHARS_MAX,
  type Selector,
  selectionOf,
} from '../state/index.ts';
import { adminCommand } from './command.ts';

/** The most positions of a queue that one command skips, because their transactions have ended. */
const GAP_MAX = 1_000;

/** Such as `the label "seller=42"`. */
export function selectionText(selector: Selector): string {
  const { kind, value } = selectionOf(selector);
  return `the ${kind} ${JSON.stringify(value)}`;
}

function hasRoom(state: ReadableState, catalog: Catalog<PauseRule>, selector: Selector): boolean {
  const names = catalog.names(state);
  const chars = names.reduce((sum, name) => sum + name.length, selector.length);
  return (
    names.includes(selector) || (names.length < catalog.countMax && chars <= SELECTOR_CHARS_MAX)
  );
}

export function rejectionOfPause(
  state: ReadableState,
  selector: Selector,
): RejectedRepair | undefined {
  if (hasRoom(state, PAUSE_RULES, selector)) return undefined;
  return impossible(
    `there can be at most ${PAUSE_RULES.countMax} pause rules, with ${SELECTOR_CHARS_MAX} characters together; resume some, or pause by a label or a name`,
  );
}

export function rejectionOfResume(
  state: ReadableState,
  selector: Selector,
): RejectedRepair | undefined {
  if ((PAUSE_RULES.get(state, selector) ?? RESUMES.get(state, selector)) === undefined) {
    const message = `no rule pauses ${selectionText(selector)}. "assent txn pauses" lists the rules, and "assent txn explain" names the rule that a transaction waits for`;
    return { kind: 'rejected', code: 'NO_SUCH_THING', message };
  }
  if (hasRoom(state, RESUMES, selector)) return undefined;
  return impossible('too many earlier resumes are still draining; wait for one of them to end');
}

/** Returns false if the rule was in force already. A queue that was draining stops. */
export const pauseTransactions = adminCommand({
  name: 'pauseTransactions',
  needs: 'txn:operate',
  run(context: AdminContext, { selector }: { readonly selector: Selector }): AdminOutcome<boolean> {
    const { state, actor, reason, timeMs } = context;
    if (PAUSE_RULES.get(state, selector) !== undefined) return { kind: 'done', result: false };
    const rejection = rejectionOfPause(state, selector);
    if (rejection !== undefined) return rejection;
    RESUMES.delete(state, selector);
    PAUSE_RULES.put(state, selector, { by: actor.name, reason, sinceMs: timeMs });
    return { kind: 'done', result: true, auditEvent: { action: 'txn.pause', subject: selector } };
  },
});

/** Returns how many transactions wait in the queue. A repeat changes the rate. */
export const resumeTransactions = adminCommand({
  name: 'resumeTransactions',
  needs: 'txn:operate',
  run(
    context: AdminContext,
    { selector, ratePerSecond }: { readonly selector: Selector; readonly ratePerSecond: number },
  ): AdminOutcome<number> {
    const { state, actor, reason, timeMs } = context;
    const rejection = rejectionOfResume(state, selector);
    if (rejection !== undefined) return reject(rejection.code, rejection.message);
    const waiting = new PausedQueue(selector).count(state);
    PAUSE_RULES.delete(state, selector);
    if (waiting > 0)
      RESUMES.put(state, selector, { by: actor.name, reason, sinceMs: timeMs, ratePerSecond });
    const after = { waiting, ratePerSecond };
    const auditEvent = { action: 'txn.resume', subject: selector, after };
    return { kind: 'done', result: waiting, auditEvent };
  },
});

/** Resumes the first transactions of a queue, and returns their number. */
export const drainPausedQueue = adminCommand({
  name: 'drainPausedQueue',
  needs: 'cluster:admin',
  run(
    context: AdminContext,
    { selector, countMax }: { readonly selector: Selector; readonly countMax: number },
  ): AdminOutcome<number> {
    const { state, table } = context;
    if (RESUMES.get(state, selector) === undefined) return { kind: 'done', result: 0 };
    const queue = new PausedQueue(selector);
    queue.trim(state, GAP_MAX);
    let count = 0;
    for (const [seq, gid] of queue.front(state, countMax)) {
      if (table.isBudgetSpent) break;
      count += 1;
      const stored = table.loadIfIntact(gid);
      const mark = stored?.state.lineage?.pause;
      if (stored !== undefined && mark?.selector === selector && mark.seq === seq)
        table.save(stored, asResumed(context, stored));
      // An operator has discarded it.
      else queue.delete(state, seq, gid);
    }
    if (queue.count(state) === 0) RESUMES.delete(state, selector);
    return { kind: 'done', result: count };
  },
});
