// Describes the next attempt of a step, or of its compensation, from the step's code and from what
// the cluster has recorded. Pure.

import type { Schema } from '../../core/schema.ts';
import type { Workflow } from '../definition.ts';
import { isListedAsChanged } from '../replay/changes.ts';
import { isPivot } from '../steps/pivots.ts';
import { type Code, type Step, TIMEOUT_MS_MAX, type Work } from '../steps/steps.ts';
import { safeValidate } from '../validation.ts';
import { readResponse } from '../values.ts';
import type { BeginEvent, OpenStep, WorkflowEvent } from '../wire-types.ts';
import type { Task } from './attempt.ts';

/** A task without the fields that its run adds. */
export type StepTask = Omit<
  Task,
  'workflow' | 'gid' | 'branchId' | 'waitedMs' | 'trace' | 'fingerprint' | 'hasResult'
>;

export function actionTask(
  workflow: Workflow,
  { name, schema, begin }: Step,
  work: Work,
  open: OpenStep,
): StepTask {
  const undo = begin.type === 'step' ? begin.compensation : undefined;
  const isInput =
    (undo?.inputs ?? undo?.idempotency?.compensation ?? open.idempotency?.follows) !== undefined;
  return {
    name,
    op: 'action',
    number: open.attempts + 1,
    action: work.action,
    work,
    keepsBody: schema !== undefined || isInput,
    misfitOf: schema && ((data) => misfitOf(schema, () => readResponse(workflow, name, data))),
    key: open.idempotency,
    barrierHints: open.barrier_hints,
    hasCompensation: undo !== undefined,
    namesProvider: namesProvider(begin),
    isPivot: open.pivot ?? isPivot(begin),
    isListedAsChanged: isListedAsChanged(workflow, name),
  };
}

/** A value that cannot be read, as with a rounded number, is left to the replay. */
async function misfitOf(schema: Schema, read: () => unknown): Promise<string | undefined> {
  try {
    read();
  } catch {
    return undefined;
  }
  const checked = await safeValidate(schema, read, []);
  return 'value' in checked ? undefined : checked.problem;
}

/** The step's compensation, or its action if the rollback must first learn its outcome. */
export function rollbackTask(
  workflow: Workflow,
  { step, result }: { readonly step: Step; readonly result: unknown },
  due: OpenStep,
): StepTask | undefined {
  const { name, work, begin } = step;
  if (work !== undefined && due.resolve === true) return actionTask(workflow, step, work, due);
  const compensate = work?.compensate;
  if (work === undefined || compensate === undefined) return undefined;
  const isCleanup = begin.type === 'cleanup';
  const undo: Code = (branch, context) => compensate(branch, result, context);
  return {
    name,
    op: 'rollback',
    isCleanup,
    namesProvider: namesProvider(begin),
    number: due.attempts + 1,
    action: undo,
    work,
    keepsBody: false,
    barrierHints: due.barrier_hints,
    key: due.idempotency,
  };
}

function namesProvider(begin: BeginEvent): boolean {
  return begin.type === 'step' && begin.keyed !== undefined;
}

/** Gives the cluster's calls for a step the client's timeout, unless the step has its own. */
export function withCallTimeout(event: WorkflowEvent, timeoutMs: number): WorkflowEvent {
  if (event.type !== 'step' && event.type !== 'compensation') return event;
  const isRepeated =
    event.type === 'step' && event.url !== '' && (event.keyed ?? event.pivot) !== undefined;
  const isCalled = isRepeated || (event.compensation?.url ?? '') !== '';
  return isCalled && event.timeout_ms === undefined
    ? { ...event, timeout_ms: Math.min(Math.ceil(timeoutMs), TIMEOUT_MS_MAX) }
    : event;
}
