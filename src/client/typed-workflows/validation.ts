// Validates a typed workflow's data against its schemas.
//
// `validateTwice` detects a nondeterministic schema, such as one with a random default. Every
// replay validates the recorded JSON again, and would get another value, such as another
// idempotency key.

import { messageOf, UsageError } from '../core/errors.ts';
import { type Schema, validate, validateSync } from '../core/schema.ts';
import type { Workflow } from './definition.ts';
import { fromJson } from './wire.ts';

export async function validateTwice(schema: Schema, json: string): ReturnType<typeof validate> {
  const first = await validate(schema, fromJson(json));
  if ('problem' in first) return first;
  const second = await validate(schema, fromJson(json));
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

/** Treats an exception of the schema as a validation error. */
export function safeValidate(...args: Parameters<typeof validate>): ReturnType<typeof validate> {
  return validate(...args).catch((error: unknown) => ({ problem: messageOf(error) }));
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
