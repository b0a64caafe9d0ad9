// Records the steps, timers, children and compensations that a checkpoint adds to a workflow's
// journal (checkpoint.ts). Each function returns why its event is invalid, or undefined.

import { CALLBACK_ROW, isPivot, stepsOf } from '../../patterns/index.ts';
import {
  type Compensation,
  type ProviderCall,
  stepNameOf,
  type WorkflowEvent,
} from '../../transaction/index.ts';
import { needsCompensationAfterRefusal, type WorkflowDraft } from './draft.ts';
import { closeSignal, isClosed, prepareWait } from './signal-slots.ts';

const TIMER_MS_MAX = 3_650 * 86_400_000;

export type Event<Type extends WorkflowEvent['type']> = WorkflowEvent & { readonly type: Type };

type BeginEventType = 'step' | 'sleep' | 'wait' | 'child';

export function begin(draft: WorkflowDraft, event: Event<BeginEventType>): string | undefined {
  const { name } = event;
  if (draft.find(name, 'action', 'sleep', 'wait', 'child', 'compensate', 'rollback') >= 0)
    return `step ${name} is recorded already`;
  // The function has handled its child's failure.
  const { lineage } = draft.state;
  if ((lineage?.interruptedBy ?? lineage?.hasEndedChild) !== undefined)
    draft.state.lineage = { ...lineage, interruptedBy: undefined, hasEndedChild: undefined };
  if (event.type === 'child') {
    const { fingerprint: data, start, concurrency, knowsEffects } = event;
    draft.add({ op: 'join', name, details: { child: start.gid, concurrency, knowsEffects } });
    draft.add({ op: 'child', name, data, details: { child: start.gid } });
    return undefined;
  }
  return event.type === 'step' ? beginStep(draft, event) : beginTimer(draft, event);
}

function beginStep(draft: WorkflowDraft, event: Event<'step'>): string | undefined {
  const { name, compensation, provider, fingerprint, body = '' } = event;
  const problem = provider?.isPivot
    ? pivotProblem(draft, name)
    : compensation && keyMismatchOf(name, provider, compensation);
  if (problem !== undefined) return problem;
  const service = event.service ?? workerUrlOf(draft);
  if (compensation !== undefined) appendCompensation(draft, name, compensation, service);
  const data = provider === undefined ? fingerprint : `${fingerprint}\n${body}`;
  draft.add({ op: 'action', name, url: event.url || service, data, provider });
  // The cluster repeats only a call with a key, or of a pivot.
  if (provider && event.timeoutMs)
    draft.addDetails(draft.rows.length - 1, { timeoutMs: event.timeoutMs });
  if (event.isReadOnly) draft.addDetails(draft.rows.length - 1, { isReadOnly: true });
  if (event.requiresReceipt)
    draft.addDetails(draft.rows.length - 1, {
      requiresReceipt: true,
      ...(event.url !== '' && { isCall: true }),
    });
  return undefined;
}

/** A step that is still open could be undone although the pivot has succeeded. */
function pivotProblem(draft: WorkflowDraft, name: string): string | undefined {
  const open = stepsOf(draft.transaction).find(
    ({ row, undo }) => draft.isOpen(row) && undo.kind !== 'none' && undo.kind !== 'read_only',
  );
  return (
    open &&
    `the pivot ${name} would run beside step ${stepNameOf(open.branchId)}; wait for that first`
  );
}

function beginTimer(draft: WorkflowDraft, event: Event<'sleep' | 'wait'>): string | undefined {
  const { type: op, name, durationMs, untilMs } = event;
  const { timeMs, aheadOfWallMs = 0 } = draft.at;
  const intervalMs =
    untilMs === undefined ? durationMs : Math.max(1, untilMs + aheadOfWallMs - timeMs);
  if (intervalMs > TIMER_MS_MAX) return `step ${name}: its date is more than ten years ahead`;
  draft.add({ op, name, intervalMs });
  // Any later wait for a closed signal ends at once too.
  if (event.isClosing || (op === 'wait' && isClosed(draft, name))) closeSignal(draft, name);
  return op === 'wait' ? prepareWait(draft, name) : undefined;
}

/**
 * Registers a cleanup: a compensation without a step (`flow.onRollback`). It replaces one of the
 * same name that was inherited from an earlier generation.
 */
export function addCleanup(draft: WorkflowDraft, event: Event<'cleanup'>): string | undefined {
  const { name, compensation } = event;
  const row = draft.find(name, 'action', 'sleep', 'wait', 'child', 'compensate', 'rollback');
  const { requiresReceipt } = compensation;
  const details = { isCleanup: true, ...(requiresReceipt && { requiresReceipt }) } as const;
  const isCode = compensation.url === '';
  const call = {
    op: isCode ? 'rollback' : 'compensate',
    url: compensation.url || workerUrlOf(draft),
  } as const;
  if (row < 0) {
    draft.add({ ...call, name, data: compensation.payload, details });
    if (draft.state.status === 'aborting')
      draft.change(draft.rows.length - 1, { isUndoRequired: true });
  } else if (draft.progressOf(row)?.details?.isCleanup !== true)
    return `step ${name} is recorded already`;
  else if (draft.progressOf(row)?.details?.isInherited === true) {
    draft.redefine(row, call, compensation.payload);
    draft.change(row, { details });
  }
  return undefined;
}

/**
 * Checks that a step and its compensation agree in having an idempotency key, and in being calls or
 * code. Whoever runs the compensation must first be able to learn the action's outcome.
 */
function keyMismatchOf(
  name: string,
  action: ProviderCall | undefined,
  { provider }: Compensation,
): string | undefined {
  if ((action === undefined) !== (provider === undefined))
    return `step ${name} and its compensation must both have an idempotency key, or neither`;
  return action?.isCode === provider?.isCode
    ? undefined
    : `step ${name} has an idempotency key, so it and its compensation must both be calls, or both be code`;
}

/** Errors of a code step are attributed to the worker's URL, unless the step names a service. */
function workerUrlOf(draft: WorkflowDraft): string {
  return draft.rows[CALLBACK_ROW]?.url ?? '';
}

function appendCompensation(
  draft: WorkflowDraft,
  name: string,
  { url, payload, provider, requiresReceipt, timeoutMs }: Compensation,
  service: string,
): void {
  if (url === '') draft.add({ op: 'rollback', name, url: service, provider });
  else draft.add({ op: 'compensate', name, url, data: payload, provider });
  if (requiresReceipt) draft.addDetails(draft.rows.length - 1, { requiresReceipt });
  if (url !== '' && timeoutMs) draft.addDetails(draft.rows.length - 1, { timeoutMs });
}

/** Adds a compensation to a step that was recorded without one. In a rollback it is due at once. */
export function addCompensation(
  draft: WorkflowDraft,
  event: Event<'compensation'>,
): string | undefined {
  const { name, compensation } = event;
  const step = draft.progressOf(draft.find(name, 'action'));
  if (step === undefined) return `step ${name} is not recorded`;
  if (isPivot(step)) return `step ${name} is on record as a pivot, which has no compensation`;
  if (draft.find(name, 'compensate', 'rollback') >= 0)
    return `step ${name} has a compensation already`;
  const problem = keyMismatchOf(name, step.key?.call, compensation);
  if (problem !== undefined) return problem;
  appendCompensation(draft, name, compensation, draft.rows[draft.find(name, 'action')]?.url ?? '');
  const { status } = draft.state;
  const isUndone = status === 'aborting' && step.isCommitted !== true;
  const isGivenUp = status === 'submitted' || step.details?.isExhausted === true;
  if (isUndone || (isGivenUp && needsCompensationAfterRefusal(step)))
    draft.change(draft.rows.length - 1, { isUndoRequired: true });
  return undefined;
}
