// Whether the answers about one gid could have come from a single server (model.ts), on which each
// request takes effect at one moment between its sending and its answer.
//
// The search is that of Wing and Gong, and remembers where it has been. Transactions do not depend on
// each other, so it is enough to check each gid by itself.

import type { History, Operation, Outcome, Plan, State } from './model.ts';
import { ABSENT, carryOut, stepByItself } from './model.ts';

/** Something that must happen at one moment within the time of its operation. */
interface Moment {
  readonly operation: Operation;
  /** The state afterwards, or undefined if the answer cannot be given in this state. */
  readonly after: (state: State) => State | undefined;
}

/** Undefined if the history is linearizable. Otherwise the operation at which the best attempt ended. */
export function unexplained({ plan, operations }: History): Operation | undefined {
  const moments = operations
    .toSorted((a, b) => a.answeredMs - b.answeredMs)
    .flatMap((operation) => momentsOf(plan, operation));
  const unknown = operations.filter(({ outcome }) => outcome.kind === 'unknown');
  const visited = new Set<string>();
  const stack = [{ state: ABSENT, left: moments.map((_, at) => at) }];
  let furthest = 0;
  for (let top = stack.pop(); top !== undefined; top = stack.pop()) {
    const { state, left } = top;
    const [first] = left;
    if (first === undefined) return undefined;
    const key = `${textOf(state)} ${left.join()}`;
    if (visited.has(key)) continue;
    visited.add(key);
    furthest = Math.max(furthest, first);
    // Nothing can come next that was sent after an answer which is still to be explained.
    const latestMs = moments[first]!.operation.answeredMs;
    const later = stepByItself(plan, state);
    if (later !== undefined) stack.push({ state: later, left });
    // No request can change a transaction twice, so there is no need to remember which ones are used up.
    for (const { request, sentMs } of unknown) {
      if (sentMs <= latestMs) stack.push({ state: carryOut(plan, state, request).state, left });
    }
    for (const at of left) {
      const { operation, after } = moments[at]!;
      const next = operation.sentMs <= latestMs ? after(state) : undefined;
      if (next !== undefined) stack.push({ state: next, left: left.filter((i) => i !== at) });
    }
  }
  return moments[furthest]!.operation;
}

function momentsOf(plan: Plan, operation: Operation): readonly Moment[] {
  const { request, outcome } = operation;
  if (outcome.kind === 'nothingDone' || outcome.kind === 'unknown') return [];
  const waits = request.kind === 'submitAndWait';
  // A 425, or a 409 without a status, only says that the saga was accepted and has not succeeded so far (docs/internals/protocol.md §5.4).
  const isUnfinished = waits && outcome.kind === 'conflict' && outcome.status === undefined;
  const takesEffect = (state: State) => {
    const step = carryOut(plan, state, request);
    if (isUnfinished) return step.state.status === 'succeed' ? undefined : step.state;
    return matches(step.outcome, outcome) ? step.state : undefined;
  };
  const hasSucceeded = (state: State) => (state.status === 'succeed' ? state : undefined);
  const parts = waits && outcome.kind === 'ok' ? [takesEffect, hasSucceeded] : [takesEffect];
  return parts.map((after) => ({ operation, after }));
}

function matches(expected: Outcome, got: Outcome): boolean {
  if (expected.kind === 'seen' && got.kind === 'seen') {
    return textOf(expected.state) === textOf(got.state);
  }
  if (expected.kind === 'conflict' && got.kind === 'conflict') {
    return got.status === undefined || got.status === expected.status;
  }
  return expected.kind === got.kind;
}

function textOf({ status, branches }: State): string {
  return `${status} ${branches.join()}`;
}
