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
  const passed: unknown = json === '' ? undefined : JSON.parse(json);
  const shown = jsonOf(current);
  const path = changedPath(
    passed,
    outputOf(schema, passed),
    (keys, before, after) => after !== undefined && partAt(shown, keys) === before,
  );
  return path === undefined
    ? undefined
    : `the input schema changes its own output (input${path}), so each run would transform that value again. Convert the value back, or move the transform out of the schema`;
}

/** What a schema has made a part of its output from. */
export interface Origin {
  readonly raw: unknown;
}

/** For a schema's output, and for each object in it, the value at the same place of its input. */
export function originsOf(output: unknown, raw: unknown): ReadonlyMap<unknown, Origin> {
  const origins = new Map<unknown, Origin>([[output, { raw }]]);
  for (const [part, origin] of origins) {
    if (!isObject(part) || !isObject(origin.raw)) continue;
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(part)))
      if (isObject(value)) origins.set(value, { raw: origin.raw[key] });
  }
  return origins;
}

/**
 * The path at which `schema` would apply a transform twice: the value there in `passed` is already
 * the schema's output for `raw`, and the schema would change it again. `passed` is plain JSON.
 */
export function transformedAgain(
  schema: Schema,
  { raw }: Origin,
  passed: unknown,
): string | undefined {
  if (isDeepStrictEqual(raw, passed)) return undefined;
  const [once, twice] = [outputOf(schema, raw), outputOf(schema, passed)];
  return changedPath(
    passed,
    twice,
    (keys, before, after) => after !== undefined && partAt(once, keys) === before,
  );
}

/** As plain JSON. Undefined if the schema rejects the value, or is asynchronous. */
function outputOf(schema: Schema, value: unknown): unknown {
  try {
    const validated = schema['~standard'].validate(structuredClone(value));
    if (!isPromise(validated)) return validated.issues ? undefined : jsonOf(validated.value);
    validated.catch(() => undefined);
  } catch {
    // The value was meant for another schema.
  }
  return undefined;
}

function partAt(value: unknown, keys: readonly string[]): unknown {
  return keys.reduce((at, key) => (isObject(at) ? at[key] : undefined), value);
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
