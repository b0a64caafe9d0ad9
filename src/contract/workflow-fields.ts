// What the schemas of Assent's own requests under /api/dtmsvr are built from. A message continues
// the name of its field, and a node appends the value to one that begins with "must"
// (server/dtm/schema-input.ts).

/// <reference lib="es2024.string" />

import { z } from 'zod';
import { isJsonPointer } from '../shared/json/json-pointer.ts';

/** The schemas that become named components of the OpenAPI file. */
export const WORKFLOW_SCHEMAS = z.registry<{ id: string }>();

export function named<Type extends z.ZodType>(id: string, type: Type): Type {
  WORKFLOW_SCHEMAS.add<z.ZodType>(type, { id });
  return type;
}

export const DURATION_MS_MAX = 3_650 * 86_400_000;
const POINTER_RULE = 'must be a JSON Pointer such as "/status"';
const UTF8 = new TextEncoder();

/** Lone surrogates have no UTF-8 form, and are replaced so that all nodes store the same bytes. */
export const string = z.string().overwrite((value) => value.toWellFormed());

export function stringOfBytes(bytesMax: number): z.ZodString {
  const rule = `must be at most ${bytesMax} bytes`;
  const fits = (value: string): boolean =>
    3 * value.length <= bytesMax || UTF8.encode(value).length <= bytesMax;
  return string.max(bytesMax, { error: rule, abort: true }).refine(fits, rule);
}

export function matching(pattern: RegExp, rule: string): z.ZodString {
  return z.string(`must be ${rule}`).regex(pattern);
}

export function integer(min: number, max = Number.MAX_SAFE_INTEGER): z.ZodInt {
  return z.int(`must be an integer from ${min} to ${max}`).min(min).max(max);
}

export function list<Item extends z.ZodType>(item: Item, lengthMax: number): z.ZodArray<Item> {
  return z.array(item, `must be an array of at most ${lengthMax}`).max(lengthMax);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Null means absent, as in dtm's requests. */
export function withoutNulls(value: unknown): unknown {
  if (!isObject(value)) return value;
  for (const key in value) {
    if (value[key] === null)
      return Object.fromEntries(Object.entries(value).filter(([, one]) => one !== null));
  }
  return value;
}

/** PHP sends an empty array for an empty object (docs/internals/protocol.md §12.35). */
export function emptyArrayAsObject(value: unknown): unknown {
  return Array.isArray(value) && value.length === 0 ? {} : value;
}

/** An object that has only these fields. */
export function object<Shape extends z.ZodRawShape>(shape: Shape) {
  const known = `there are ${Object.keys(shape).join(', ')}`;
  return z.strictObject(shape, {
    error: ({ code }) => (code === 'unrecognized_keys' ? known : undefined),
  });
}

/** A part of a request. Unknown fields are ignored, because a later SDK may add some. */
export function fields<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.preprocess(withoutNulls, z.object(shape, 'must be a JSON object'));
}

/** Options that people write. Unknown ones are rejected, because a misspelt one could lose money. */
export function options<Shape extends z.ZodRawShape>(shape: Shape) {
  return z.preprocess((value) => withoutNulls(emptyArrayAsObject(value)), object(shape));
}

export function map<Value extends z.ZodType>(value: Value, key = z.string()) {
  return z.preprocess(
    (raw, { issues }) => {
      // A record would drop this key silently.
      if (isObject(raw) && Object.hasOwn(raw, '__proto__'))
        issues.push({ code: 'custom', input: raw, message: 'must not set "__proto__"' });
      return emptyArrayAsObject(raw);
    },
    z.record(key, value),
  );
}

export const json = string.describe('JSON text, or empty for no value.');
/** Null is an empty string, as for Go's decoder. */
export const stringMap = map(z.preprocess((value) => value ?? '', string));
export const pointer = z.string(POINTER_RULE).max(256).refine(isJsonPointer, POINTER_RULE);
export const count = integer(0);
export const durationMs = integer(0, DURATION_MS_MAX);
export const flag = z.boolean().optional();
export const trueOrAbsent = z.literal(true).optional();
export const gid = string.min(1);
export const runId = matching(/^[\w-]{1,64}$/, 'at most 64 letters, digits, _ and -');
export const providerName = matching(
  /^\w[\w.:=+@-]{0,127}$/,
  'at most 128 letters, digits and _ . : = + @ -',
);
