// The operations on durable workflows. A cancellation is dtm's abort (patterns/durable.ts).

import {
  type Answer,
  asDurable,
  hasKeys,
  isDurable,
  leaseHolder,
  leaseMsOf,
  REGISTERED_ROWS_MAX,
  withReplayPlanned,
} from '../../patterns/index.ts';
import {
  draftOf,
  failure,
  isFinal,
  type OperationResult,
  success,
  unknownGid,
} from '../../transaction/index.ts';
import { admitted, carryOut, load, type OperationContext } from '../creation.ts';
import { authored } from '../principals.ts';
import { differingWork } from '../resubmit.ts';
import type { ChangeWorkflow, StartWorkflow } from '../types.ts';
import { HELD_BACK, isHeld } from '../uncertain.ts';
import { recordCheckpoint } from './checkpoint.ts';
import { withKeysHandedOut } from './keyed.ts';
import { recordSignal } from './signal.ts';
import { withTargetRulesApplied } from './target-rules.ts';
import { checkpointAsOf } from './versions.ts';

export const NOT_DURABLE = 'this transaction is not a durable workflow';

/**
 * Creates it, with the first checkpoint of the run. If it exists nothing changes, because those
 * events were made without its journal, and the cluster resumes it anyway.
 */
export function startDurable(context: OperationContext, request: StartWorkflow): OperationResult {
  const { transaction: input, defaults, run, events } = request;
  const stored = load(context, input.gid);
  if (stored !== undefined) {
    const differsIn = isDurable(stored) ? differingWork(input, stored.definition) : 'trans_type';
    if (differsIn === undefined) return success(stored);
    return failure(`current status '${stored.state.status}', cannot prepare.`, differsIn);
  }
  const { timeMs, term } = context;
  const { rowsMax = REGISTERED_ROWS_MAX } = defaults;
  const created = admitted(context, input, defaults, false);
  if ('kind' in created) return created;
  const { definition, state } = asDurable(created);
  const draft = draftOf(state);
  draft.lease = { run, untilMs: timeMs + leaseMsOf(definition), term, seq: 0 };
  const first = checkpointAsOf({ run, seq: 1, known: 1, events }, context.clusterVersion);
  const answer = recordCheckpoint({ definition, state: draft }, first, { timeMs, term, rowsMax });
  return carryOut(context, undefined, cleared(context, answer, run));
}

export function changeDurable(context: OperationContext, request: ChangeWorkflow): OperationResult {
  const { gid, change, rowsMax = REGISTERED_ROWS_MAX } = request;
  const stored = load(context, gid);
  if (stored === undefined) return unknownGid(gid);
  if (!isDurable(stored)) return failure(NOT_DURABLE);
  if (isHeld(stored)) return HELD_BACK;
  const at = { timeMs: context.timeMs, term: context.term, rowsMax };
  let answer =
    'checkpoint' in change
      ? authored(
          context,
          stored,
          recordCheckpoint(stored, checkpointAsOf(change.checkpoint, context.clusterVersion), at),
        )
      : recordSignal(stored, change.signal, at);
  // A run that starts the rollback is its replay, unless it says otherwise.
  const last = 'checkpoint' in change ? change.checkpoint.events.at(-1) : undefined;
  if (last?.type === 'suspend' && last.unchecked === true && answer.after !== undefined)
    answer = { ...answer, after: withReplayPlanned(stored, answer.after, context) };
  // A repeat records nothing, but its response hands out keys as well (keyed-steps.ts IK4).
  const { run } = 'checkpoint' in change ? change.checkpoint : change.signal;
  const isHolder =
    run !== undefined && run === leaseHolder(stored) && !isFinal(stored.state.status);
  if (answer.after === undefined && answer.result.kind === 'success' && isHolder && hasKeys(stored))
    answer = { ...answer, after: stored };
  return carryOut(context, stored, cleared(context, answer, run));
}

/** What the holder of the lease may run now depends on pauses, limits and idempotency keys. */
function cleared(context: OperationContext, answer: Answer, run: string | undefined): Answer {
  const { state, timeMs, term, behindMs = 0 } = context;
  if (answer.after === undefined) return answer;
  const paused = withTargetRulesApplied(context, answer.after, run);
  const after = withKeysHandedOut(state, paused, { timeMs, term }, behindMs);
  return after === answer.after ? answer : { result: success(after), after };
}
