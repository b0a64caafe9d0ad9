// Validates a typed workflow's data against its schemas.
//
// `validateTwice` detects a nondeterministic schema, such as one with a random default. Every
// replay validates the recorded JSON again, and would get another value, such as another
// idempotency key.

import { messageOf, UsageError } from '../core/errors.ts';
import { validateAsOf } from '../core/past-validation.ts';
import { isPromise } from '../core/realms.ts';
import { type Schema, validate, validateSync } from '../core/schema.ts';
import type { Workflow } from './definition.ts';
import { fromJson } from './wire.ts';

/** When the cluster accepted a value, and when the workflow took it, as far as those are known. */
export type RecordedTimes = readonly (number | undefined)[];

/** A value that was valid at one of these times stays valid. */
async function validateRecorded(
  schema: Schema,
  read: () => unknown,
  validAtMs: RecordedTimes,
): ReturnType<typeof validate> {
  const today = await validate(schema, read());
  if ('value' in today) return today;
  for (const timeMs of validAtMs) {
    const earlier = timeMs === undefined ? undefined : await validateAsOf(schema, read, timeMs);
    if (earlier !== undefined) return earlier;
  }
  return today;
}

export async function validateTwice(
  schema: Schema,
  read: () => unknown,
  validAtMs: RecordedTimes = [],
): ReturnType<typeof validate> {
  const first = await validateRecorded(schema, read, validAtMs);
  if ('problem' in first) return first;
  const second = await validateRecorded(schema, read, validAtMs);
  if ('value' in second && textOf(first.value) === textOf(second.value)) return first;
  return { problem: 'its schema gives another value each time. Make random values in a step' };
}

/** Returns '' for a value that JSON cannot serialize, so two such values count as equal. */
function textOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return '';
  }
}

/** Treats an exception of the schema, or of `read`, as a validation error. */
export async function safeValidate(
  schema: Schema,
  read: () => unknown,
  validAtMs: RecordedTimes,
): ReturnType<typeof validate> {
  try {
    return await validateRecorded(schema, read, validAtMs);
  } catch (error) {
    return { problem: messageOf(error) };
  }
}

/**
 * Validates an input that a workflow has built for a child workflow or for continue-as-new. The
 * workflow that receives it validates it again.
 * @throws UsageError
 */
export function checkInputSync({ name, input }: Workflow, json: string, what = 'the input'): void {
  const problem = input && validateSync(input, fromJson(json));
  if (problem !== undefined)
    throw new UsageError(`${what} of workflow ${name} is invalid: ${problem}`);
}

/**
 * Rejects the input of a continue-as-new if a schema, such as one that turns euros into cents, would
 * transform it a second time. `current` is the schema's output in this run. Without safe defaults,
 * only a value that is passed on unchanged counts, as the function may have converted it back.
 * @throws UsageError
 */
export function checkNotTransformedTwice(workflow: Workflow, current: unknown, json: string): void {
  const outputOf = (text: string | undefined): unknown => {
    const result = workflow.input?.['~standard'].validate(fromJson(text));
    if (isPromise(result)) result.catch(() => undefined);
    else if (result?.issues === undefined) return fromJson(textOf(result?.value));
    return undefined;
  };
  const once = outputOf(json);
  const path = workflow.hasSafeDefaults
    ? changedPath(once, outputOf(textOf(once)), once)
    : changedPath(fromJson(json), once, fromJson(textOf(current)));
  if (path === undefined) return;
  throw new UsageError(
    `the input schema changes its own output (input${path}), so each run would transform that value again. Move the transform out of the schema`,
  );
}

/** The path of a value that `before` shares with `shared`, and that has changed in `after`. */
function changedPath(before: unknown, after: unknown, shared: unknown): string | undefined {
  if (after === undefined) return undefined;
  if (typeof before !== 'object' || before === null)
    return before === shared && before !== after ? '' : undefined;
  for (const [key, value] of Object.entries(before)) {
    const at = (object: unknown): unknown => (Object(object) as Record<string, unknown>)[key];
    const path = changedPath(value, at(after), at(shared));
    if (path !== undefined) return `.${key}${path}`;
  }
  return undefined;
}
