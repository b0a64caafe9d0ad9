// Every replay validates the recorded JSON again, so a schema that draws a random default would
// give each run another value, such as another idempotency key. Two validations reveal that.

import { messageOf } from '../errors.ts';
import { type Schema, validate } from '../schema.ts';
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

/** A schema that throws has found a problem. */
export function checkedBy(...given: Parameters<typeof validate>): ReturnType<typeof validate> {
  return validate(...given).catch((error: unknown) => ({ problem: messageOf(error) }));
}
