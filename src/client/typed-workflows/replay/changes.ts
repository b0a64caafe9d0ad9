// Detects nondeterminism: compares the steps that a workflow's function takes in a replay with the
// rows of its journal, after a deploy or a bug. Each check returns the difference as an error
// message, or undefined. Pure.
//
// A new step that comes before recorded ones may be an insertion, which is safe. It may also be a
// recorded step under a new name, which a barrier would treat as new work. So it runs only if it
// is listed in `changedSteps`, and nothing suggests that a recorded step is gone (see also lookahead/).

import { messageOf } from '../../core/errors.ts';
import type { Workflow } from '../definition.ts';
import { IDEMPOTENCY_KEY_SUFFIX, isNamedIn } from '../steps/fingerprint.ts';
import type { Step } from '../steps/steps.ts';
import type { BeginEvent, Compensation, JournalRow, OpenStep } from '../wire-types.ts';

const REMEDY = 'Deploy the earlier code, or list the step in changedSteps';
const COMPENSATION_REMEDY =
  'Its new compensation could undo something other than what was done, so changedSteps does not cover it. Deploy the step as it was with the compensation, or the changed step without it';

/**
 * A step's fingerprint is `kind:hash`, plus `:named` if the step's name was a literal in the
 * function's source. `IDEMPOTENCY_KEY_SUFFIX` follows the kind if the step has an idempotency key.
 */
function partsOf(fingerprint = ''): Readonly<Record<'kind' | 'hash' | 'named', string>> {
  const [kind = '', hash = '', named = ''] = fingerprint.split(':');
  return { kind: kind.replace(IDEMPOTENCY_KEY_SUFFIX, ''), hash, named };
}

export function isListedAsChanged({ changedSteps }: Workflow, name: string): boolean {
  return changedSteps?.includes(name) === true;
}

/**
 * Whether a recorded step's name is gone from the source. A name that was computed, or was in a
 * helper function, never counts.
 */
export function isRemovedFromCode(workflow: Workflow, { name, data }: JournalRow): boolean {
  return partsOf(data).named !== '' && !isNamedIn(workflow, name);
}

/** The compensation that a deploy has given to a recorded step. */
export function addedCompensationOf(
  { begin }: Step,
  recorded: JournalRow,
): Compensation | undefined {
  return begin.type === 'step' && recorded.has_compensation === false
    ? begin.compensation
    : undefined;
}

/**
 * Why a rollback cannot tell whether a step now has a compensation, or undefined. `unreached` has
 * the steps without a recorded compensation that the replay has not reached.
 */
export function unknownCompensationProblem(
  workflow: Workflow,
  unreached: readonly JournalRow[],
  broken: { readonly error: unknown } | undefined,
): string | undefined {
  // A step that was removed from the code has no compensation there either.
  const unknown = unreached.find(
    (row) =>
      !isListedAsChanged(workflow, row.name) &&
      (broken !== undefined || !isRemovedFromCode(workflow, row)),
  );
  if (unknown === undefined) return undefined;
  const cause = broken === undefined ? '' : ` (${messageOf(broken.error)})`;
  return `step ${unknown.name} has no compensation on record, and the function does not get there to show whether it has one now${cause}. Deploy the earlier code, or list the step in changedSteps`;
}

/**
 * Describes how the step differs from its record, or returns undefined. In a rollback nothing is
 * run again, so only the type of a step matters. But an added compensation uses the current
 * payload, so that must be the one that was sent, whatever `changedSteps` says.
 */
export function stepMismatch(
  workflow: Workflow,
  step: Step,
  recorded: JournalRow,
  isRollingBack: boolean,
): string | undefined {
  const { name, begin } = step;
  const was = recorded.op === 'action' ? 'step' : recorded.op;
  if (was !== begin.type)
    return `${name} is on record as a ${was}, but is now a ${begin.type}. Give the new step another name`;
  if (begin.type === 'child' && !isRollingBack) return childMismatch(workflow, step, recorded);
  if (begin.type !== 'step') return undefined;
  const hasAddedCompensation = addedCompensationOf(step, recorded) !== undefined;
  const isToRun = recorded.status === 'prepared' && !isRollingBack && !keepsKind(step);
  const keyChange = isToRun || hasAddedCompensation ? keyMismatch(begin, recorded) : undefined;
  if (keyChange !== undefined) return keyChange;
  if (!hasAddedCompensation && (isRollingBack || isListedAsChanged(workflow, name)))
    return undefined;
  const remedy = hasAddedCompensation ? COMPENSATION_REMEDY : REMEDY;
  const [before, now] = [partsOf(recorded.data), partsOf(begin.fingerprint)];
  if (before.kind !== now.kind)
    return `step ${name} is on record as ${before.kind}, but is now ${now.kind}. ${remedy}`;
  return now.kind === 'call' && before.hash !== now.hash
    ? `step ${name} is on record with another method, path, payload or result option. This also happens if the function uses a random value or the current time outside a step. ${remedy}`
    : undefined;
}

function keyMismatch(
  { name, keyed }: BeginEvent & { readonly type: 'step' },
  { data = '' }: JournalRow,
): string | undefined {
  if (data.includes(IDEMPOTENCY_KEY_SUFFIX) === (keyed !== undefined)) return undefined;
  return `step ${name} has begun ${keyed ? 'without' : 'with'} an idempotency key, and a retry with${keyed ? '' : 'out'} the key could do its work twice. Deploy the earlier code until the step has ended`;
}

/**
 * Whether the step stays keyed or unkeyed as it was recorded, whatever its options say now. That
 * holds for a step in code.
 */
function keepsKind({ work }: Step): boolean {
  return typeof work?.action === 'function';
}

function childMismatch(workflow: Workflow, step: Step, recorded: JournalRow): string | undefined {
  return !hasOtherContent(step, recorded) || isListedAsChanged(workflow, step.name)
    ? undefined
    : `step ${step.name} is on record with another workflow or input. This also happens if the function uses a random value or the current time outside a step. ${REMEDY}`;
}

export function hasOtherContent({ begin }: Step, { data }: JournalRow): boolean {
  return 'fingerprint' in begin && partsOf(data).hash !== partsOf(begin.fingerprint).hash;
}

/**
 * The error for a fan-out whose items have changed: an item that has moved from one slice (a batch
 * of items) to another would run twice, or never.
 */
export function changedFanOutMessage(changed: string, next: string): string {
  return `step ${changed} is on record with other items, so ${next} could repeat or miss some. changedSteps does not cover a fan-out until all its slices have started. Deploy the earlier code`;
}

/** Why the new steps must not run before the recorded steps in `unreached`, or undefined. */
export function newStepProblem(
  workflow: Workflow,
  added: readonly Step[],
  unreached: readonly JournalRow[],
): string | undefined {
  for (const step of added) {
    const change =
      renamedStepProblem(workflow, step, unreached) ??
      insertedStepProblem(workflow, step, unreached[0]);
    if (change !== undefined) return change;
  }
  return undefined;
}

/**
 * Detects a new step that replaces one of `unreached`, the recorded steps that the function has not
 * requested so far.
 */
function renamedStepProblem(
  workflow: Workflow,
  { name, begin }: Step,
  unreached: readonly JournalRow[],
): string | undefined {
  for (const row of unreached) {
    if ((row.op !== 'action' && row.op !== 'child') || isListedAsChanged(workflow, row.name))
      continue;
    const before = partsOf(row.data);
    if (isRemovedFromCode(workflow, row))
      return `step ${row.name} is on record, but is missing from the code. ${REMEDY}`;
    if ('fingerprint' in begin && before.hash === partsOf(begin.fingerprint).hash)
      return `the new step ${name} does the same as the recorded step ${row.name}, and would repeat it. Keep the name, or list both names in changedSteps`;
  }
  return undefined;
}

/**
 * Rejects an insertion that is not listed. `next` is the first recorded step that the function has not
 * requested so far.
 */
function insertedStepProblem(
  workflow: Workflow,
  { name }: Step,
  next: JournalRow | undefined,
): string | undefined {
  if (next === undefined || isListedAsChanged(workflow, name)) return undefined;
  return `the new step ${name} comes before the recorded step ${next.name}. Put it behind flow.patched(), or deploy the code that recorded ${next.name}`;
}

/** The error for a recorded step that the function skips. */
export function skippedStepMessage({ name }: JournalRow, newName: string | undefined): string {
  const instead = newName === undefined ? '' : `, so the new step ${newName} may repeat its work`;
  return `step ${name} is on record, but the function skips it${instead}. Keep it behind flow.patched(), deploy the earlier code, or list the step in changedSteps`;
}

/** Checks for recorded steps that the function has ended without. */
export function missingStepProblem(
  workflow: Workflow,
  unreached: readonly JournalRow[],
): string | undefined {
  const missing = unreached.find(({ name }) => !isListedAsChanged(workflow, name));
  return (
    missing && `step ${missing.name} is on record, but the function ended without it. ${REMEDY}`
  );
}

/** Why the current code cannot compensate the step, or undefined. */
export function whyNotCompensable(
  { name, idempotency, resolve }: OpenStep,
  step: Step | undefined,
): string | undefined {
  if (step?.work === undefined || (resolve ?? step.work.compensate) === undefined)
    return `the function does not reach the compensation of step ${name}`;
  // Without its idempotency key, a retry would do the work twice.
  return idempotency !== undefined &&
    step.begin.type === 'step' &&
    !step.begin.keyed &&
    !keepsKind(step)
    ? `step ${name} has begun with an idempotency key, and has none now`
    : undefined;
}
