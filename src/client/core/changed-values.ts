// Finds the part of a value that a schema changes. Pure.

import { isDeepStrictEqual } from 'node:util';
import { isPromise } from './realms.ts';
import type { Schema } from './schema.ts';

/** The input that a workflow gives to `continueAsNew`. */
interface ContinuedValue {
  readonly schema: Schema;
  /** The schema's output in this run. */
  readonly current: unknown;
  readonly json: string;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}

/**
 * Why the next run would transform its input a second time, if it would. Only a value that is passed
 * on unchanged counts, because the function may have converted it back.
 */
export function transformedTwice({ schema, current, json }: ContinuedValue): string | undefined {
  const read = (): unknown => (json === '' ? undefined : JSON.parse(json));
  const validated = schema['~standard'].validate(read());
  if (isPromise(validated)) {
    validated.catch(() => undefined);
    return undefined;
  }
  const next = validated.issues === undefined ? jsonOf(validated.value) : undefined;
  const shown = jsonOf(current);
  const path = changedPath(read(), next, (keys, before, after) => {
    const passed = keys.reduce((at, key) => (isObject(at) ? at[key] : undefined), shown);
    return after !== undefined && passed === before;
  });
  return path === undefined
    ? undefined
    : `the input schema changes its own output (input${path}), so each run would transform that value again. Convert the value back, or move the transform out of the schema`;
}

/** Undefined for a value that JSON cannot hold. */
export function jsonOf(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value));
  } catch {
    return undefined;
  }
}

/** The path of the first leaf of `before` that differs in `after`, and that `counts`. */
export function changedPath(
  before: unknown,
  after: unknown,
  counts: (keys: readonly string[], before: unknown, after: unknown) => boolean,
  keys: readonly string[] = [],
): string | undefined {
  if (!isObject(before)) {
    const isChanged = !isDeepStrictEqual(before, after) && counts(keys, before, after);
    return isChanged ? keys.map((key) => `.${key}`).join('') : undefined;
  }
  for (const [key, part] of Object.entries(before)) {
    const path = changedPath(part, isObject(after) ? after[key] : undefined, counts, [
      ...keys,
      key,
    ]);
    if (path !== undefined) return path;
  }
  return undefined;
}
