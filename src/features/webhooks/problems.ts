// What webhooks add to the list of problems.

import { spanText } from '../../engine/queries/index.ts';
import {
  countText,
  type Problem,
  type ProblemSource,
  reportOf,
} from '../../server/admin/problems/source.ts';
import { webhookView } from './commands.ts';
import { WEBHOOKS } from './outbox.ts';

/** The count of dropped events cannot be reset, so a drop is a problem, then a warning, and then over. */
const DROP_PROBLEM_MS = 3_600_000;
const DROP_WARNING_MS = 7 * 86_400_000;
/** A receiver that has left an event waiting for this long needs an operator. */
const FAILING_MS_MAX = 3_600_000;

export const WEBHOOK_PROBLEMS: ProblemSource = {
  area: 'webhooks',
  check({ admin: { state }, raft }) {
    const hooks = WEBHOOKS.all(state);
    if (hooks.length === 0) return undefined;
    const problems = hooks.flatMap((hook) =>
      problemsOf(webhookView(state, hook), raft.logTimeNowMs()),
    );
    return reportOf(problems, 'None is failing, or has dropped an event in the last week.');
  },
};

function problemsOf(hook: ReturnType<typeof webhookView>, nowMs: number): readonly Problem[] {
  const { name, waiting, deadLetters, lastDroppedMs } = hook;
  const problems: Problem[] = [];
  const add = (severity: Problem['severity'], kind: string, text: string): void => {
    problems.push({ kind, severity, subject: name, message: `${name} ${text}.` });
  };
  const dropAgeMs = nowMs - (lastDroppedMs ?? Number.NEGATIVE_INFINITY);
  if (dropAgeMs < DROP_WARNING_MS) {
    const loss = `has dropped ${countText(hook.dropped, 'event')}, the last ${spanText(dropAgeMs)} ago`;
    add(dropAgeMs < DROP_PROBLEM_MS ? 'problem' : 'warning', 'webhook_dropped', loss);
  }
  if (2 * waiting > hook.eventsMax) add('problem', 'webhook_filling', 'is more than half full');
  if (hook.paused) add('warning', 'webhook_paused', 'is paused');
  else if (hook.failing && waiting > 0) {
    const isLasting = nowMs - (hook.oldestMs ?? nowMs) >= FAILING_MS_MAX;
    add(isLasting ? 'problem' : 'warning', 'webhook_failing', 'is failing');
  }
  if (deadLetters > 0)
    add('warning', 'webhook_dead_letters', `has ${countText(deadLetters, 'dead letter')}`);
  return problems;
}
