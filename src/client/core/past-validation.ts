// Validates a value again that a schema has accepted before. A check such as "this date is in the
// future" fails later, and would block a refund. The raw value cannot stand in, because a schema may
// transform it, as from euros to cents. So the schema runs with the clock set back.

import { isPromise } from './realms.ts';
import type { Schema } from './schema.ts';

/** From a second to 17 years. */
const AGES_MS = Array.from({ length: 30 }, (_, doublings) => 1_000 * 2 ** doublings);

/** The times to try if it is not known when the value was accepted, the latest first. */
export function earlierTimes(): readonly number[] {
  const nowMs = Date.now();
  return AGES_MS.map((ageMs) => nowMs - ageMs);
}

/**
 * The schema's output at the first of these times at which it accepts the value. Undefined for an
 * asynchronous schema, beside which other code would see that clock.
 */
export function outputAsOf(
  schema: Schema,
  read: () => unknown,
  timesMs: readonly number[],
): { readonly value: unknown } | undefined {
  try {
    for (const timeMs of timesMs) {
      const result = at(timeMs, () => schema['~standard'].validate(read()));
      if (isPromise(result)) {
        result.catch(() => undefined);
        break;
      }
      if (result.issues === undefined) return { value: result.value };
    }
  } catch {
    // The caller reports what is wrong today.
  }
  return undefined;
}

function at<Value>(timeMs: number, run: () => Value): Value {
  const real = Date;
  const past = new Proxy(real, {
    construct: (target, given, newTarget) =>
      Reflect.construct(target, given.length === 0 ? [timeMs] : given, newTarget) as object,
    get: (target, key): unknown => (key === 'now' ? () => timeMs : Reflect.get(target, key)),
  });
  Reflect.set(globalThis, 'Date', past);
  try {
    return run();
  } finally {
    Reflect.set(globalThis, 'Date', real);
  }
}
