// Placeholder results for a trial replay of a workflow function, which tells an inserted step from
// a renamed one (lookahead.ts). A new step has no recorded result, so each placeholder is a guess
// at a value that lets the function continue, the likeliest first. Pure.

import type { Workflow } from '../../definition.ts';
import { readResult } from '../../values.ts';

/** The most literals that are tried. Each costs up to three replays. */
const LITERALS_MAX = 12;
/** Matches the literals that the function's source compares with, as in `=== 'low'` or `case 3`. */
const COMPARED = /(?:[!=]==?|\bcase)\s*(?:(['"`])(.{0,100}?)\1|(-?\d+(?:\.\d+)?))/g;
/** Kept moderate, because the function may count up to it, or make a list of that length. */
const LARGE = 1e6;

/** `likelyResults` are the recorded results of other steps, which a new step may return too. */
export function* placeholdersOf(
  workflow: Workflow,
  likelyResults: readonly (string | undefined)[],
): Generator {
  yield undefined;
  yield {};
  for (const data of new Set(likelyResults))
    if (data) yield readResult({ ...workflow, inexactNumbers: 'round' }, '', data);
  yield anything();
  const compared = Array.from(
    String(workflow.run).matchAll(COMPARED),
    ([, , text, number]) => text ?? Number(number),
  );
  for (const value of [
    true,
    false,
    0,
    1,
    LARGE,
    ...[...new Set(compared)].slice(0, LITERALS_MAX),
  ]) {
    yield value;
    yield withEveryField(value);
    yield withEveryField(withEveryField(value));
  }
}

/**
 * A proxy whose every field is `value`. It must not look like a promise, and must be serializable,
 * because it may end up in a payload.
 */
function withEveryField(value: unknown): object {
  return new Proxy(
    {},
    {
      get(_, key) {
        if (key === 'toJSON' || key === Symbol.toPrimitive) return () => 1;
        return key === 'then' || typeof key === 'symbol' ? undefined : value;
      },
    },
  );
}

/** A proxy that has every field and method, and iterates as an empty list. */
function anything(): unknown {
  const self: unknown = new Proxy(() => self, {
    get(_, key) {
      if (key === 'toJSON' || key === Symbol.toPrimitive) return () => 1;
      if (key === Symbol.iterator) return () => [].values();
      return key === 'then' || typeof key === 'symbol' ? undefined : self;
    },
  });
  return self;
}
