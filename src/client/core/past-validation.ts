// Validates a value again that a schema has accepted before. A check such as "this date is in the
// future" fails later, and would block a refund. The raw value cannot stand in, because a schema may
// transform it, as from euros to cents. So such a check runs with the clock set back, for the
// length of one synchronous call. What a schema checks after an `await` sees today's clock.

import { isDeepStrictEqual } from 'node:util';
import { isPromise } from './realms.ts';
import type { Schema } from './schema.ts';

/** From a second to 17 years. */
const AGES_MS = Array.from({ length: 30 }, (_, doublings) => 1_000 * 2 ** doublings);
/** Each of these readings of the clock costs one more validation. */
const READINGS_MAX = 256;
const DAY_MS = 86_400_000;

interface Output {
  readonly value: unknown;
  /** How often the schema has read the clock. */
  readonly readings: number;
}

/**
 * The output for a value that was valid at an unknown time. Only the readings of the clock that a
 * check needs get an earlier time, so a default such as `Date.now()` is today's. Undefined if the
 * value was never valid, or if the earlier time would show in the output.
 */
export function outputOfExpired(schema: Schema, read: () => unknown): Output | undefined {
  const today = schema['~standard'].validate(read());
  if (isPromise(today)) {
    today.catch(() => undefined);
    return undefined;
  }
  const nowMs = Date.now();
  const truthful = new Set<number>();
  const outputAt = (ageMs: number): Output | undefined =>
    outputAsOf(schema, read, (reading) => (truthful.has(reading) ? nowMs : nowMs - ageMs));
  const ageMs = AGES_MS.find((one) => outputAt(one) !== undefined);
  if (ageMs === undefined) return undefined;
  const readings = Math.min(outputAt(ageMs)?.readings ?? 0, READINGS_MAX);
  for (let reading = 0; reading < readings; reading += 1) {
    truthful.add(reading);
    if (outputAt(ageMs) === undefined) truthful.delete(reading);
  }
  const [output, again] = [outputAt(ageMs), outputAt(ageMs)];
  const earlier = outputAt(ageMs + DAY_MS + 1) ?? outputAt(ageMs + 1);
  return followsClock(output?.value, again?.value, earlier?.value) ? undefined : output;
}

/**
 * Whether a part of `value` depends on the clock. A part that also differs between two validations
 * at the same time, such as a random id, does not count.
 */
function followsClock(value: unknown, again: unknown, earlier: unknown): boolean {
  if (isDeepStrictEqual(value, again)) return !isDeepStrictEqual(value, earlier);
  if (typeof value !== 'object' || value === null) return false;
  return Object.entries(value).some(([key, part]) => {
    const at = (other: unknown): unknown => (Object(other) as Record<string, unknown>)[key];
    return followsClock(part, at(again), at(earlier));
  });
}

/** The schema's output if it accepts the value while its readings of the clock give these times. */
export function outputAsOf(
  schema: Schema,
  read: () => unknown,
  timeMsOf: (reading: number) => number,
): Output | undefined {
  let readings = 0;
  try {
    const result = withClock(
      () => timeMsOf(readings++),
      () => schema['~standard'].validate(read()),
    );
    if (isPromise(result)) result.catch(() => undefined);
    else if (result.issues === undefined) return { value: result.value, readings };
  } catch {
    // The caller reports what is wrong today.
  }
  return undefined;
}

/** The schema's output if it accepts the value at this time. */
export async function validateAsOf(
  schema: Schema,
  read: () => unknown,
  timeMs: number,
): Promise<{ readonly value: unknown } | undefined> {
  try {
    const result = await withClock(
      () => timeMs,
      () => schema['~standard'].validate(read()),
    );
    return result.issues === undefined ? { value: result.value } : undefined;
  } catch {
    // The caller reports what is wrong today.
    return undefined;
  }
}

/** No other code can see the replaced `Date`, because `call` is synchronous. */
function withClock<T>(now: () => number, call: () => T): T {
  const real = Date;
  const past = new Proxy(real, {
    construct: (target, given, newTarget) =>
      Reflect.construct(target, given.length === 0 ? [now()] : given, newTarget) as object,
    get: (target, key): unknown => (key === 'now' ? now : Reflect.get(target, key)),
  });
  Reflect.set(globalThis, 'Date', past);
  try {
    return call();
  } finally {
    Reflect.set(globalThis, 'Date', real);
  }
}
