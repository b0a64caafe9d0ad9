// Every replay validates the recorded JSON again, so a schema that draws a random default would
// give each run another value, such as another idempotency key. Two validations reveal that.

import { messageOf, UsageError } from '../errors.ts';
import { type Schema, validate, validateSync } from '../schema.ts';
import type { Workflow } from './definition.ts';
import { fromJson } from './wire.ts';

export async function validateTwice(schema: Schema, json: string): ReturnType<typeof validate> {
  const first = await validate(schema, fromJson(json));
  if ('problem' in first) return first;
  const second = await validate(schema, fromJson(json));
  if ('value' in second && textOf(first.value) === textOf(second.value)) return first;
  return { problem: 'its schema gives another value each time. Make random values in a step' };
}

/** Empty for what JSON cannot hold, which is then not compared. */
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
 * Validates an input that the function has built. The workflow that gets it validates it again.
 * @throws UsageError
 */
export function checkInputSync({ name, input }: Workflow, json: string, what = 'the input'): void {
  const problem = input && validateSync(input, fromJson(json));
  if (problem !== undefined)
    throw new UsageError(`${what} of workflow ${name} is invalid: ${problem}`);
}
