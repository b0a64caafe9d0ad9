// Validates a typed workflow's data against its schemas.
//
// `validateTwice` detects a nondeterministic schema, such as one with a random default. Every
// replay validates the recorded JSON again, and would get another value, such as another
// idempotency key.

import { transformedTwice } from '../core/changed-values.ts';
import { messageOf, UsageError } from '../core/errors.ts';
import { validateAsOf } from '../core/past-validation.ts';
import { type Schema, validate, validateSync } from '../core/schema.ts';
import { announceValue } from '../core/value-channel.ts';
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
  if ('value' in today) {
    announceValue({ kind: 'validated', schema, read });
    return today;
  }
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
  return { problem: 'its schema gives a different value each time. Make random values in a step' };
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
 * Rejects the input of a continue-as-new that its schema would transform again.
 * `current` is the schema's output in this run. @throws UsageError
 */
export function checkNextInput(workflow: Workflow, current: unknown, json: string): void {
  const { input: schema } = workflow;
  if (schema === undefined) return;
  const problem = transformedTwice({ schema, current, json });
  if (problem !== undefined) throw new UsageError(problem);
}
