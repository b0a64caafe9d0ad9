// The failures to inject into one run of a test scenario, and the seed that encodes them, such as
// `2l-3r`, so that a user can reproduce the run. Pure.

import type { FailureKind } from '../types.ts';

/** `at` numbers the run's injection points, such as calls to services (point.ts), from 1. */
export interface PlannedFailure {
  readonly at: number;
  readonly kind: FailureKind;
}

/** The failures to inject into one run, ascending by `at`. */
export type Plan = readonly PlannedFailure[];

const LETTERS: Readonly<Record<FailureKind, string>> = {
  'lost-response': 'a',
  'lost-request': 'q',
  'failed-commit': 'b',
  refusal: 'r',
  late: 'l',
  concurrent: 'c',
  arrival: 'v',
  overtaken: 't',
  outage: 'o',
  slow: 's',
  'server-error': 'g',
  'key-expiry': 'y',
  'leader-crash': 'k',
  'program-crash': 'p',
  'early-program-crash': 'e',
  cancel: 'x',
};
const NO_FAILURE = '0';

export function seedOf(plan: Plan): string {
  return plan.length === 0
    ? NO_FAILURE
    : plan.map(({ at, kind }) => `${at}${LETTERS[kind]}`).join('-');
}

/** Decodes a seed into the failures to inject. @throws TypeError */
export function planOf(seed: string): Plan {
  if (seed === NO_FAILURE) return [];
  let last = 0;
  return seed.split('-').map((part) => {
    const [, digits, letter] = /^(\d{1,9})([a-z])$/.exec(part) ?? [];
    const [kind] = Object.entries(LETTERS).find(([, own]) => own === letter) ?? [];
    if (kind === undefined || Number(digits) <= last) {
      throw new TypeError(`seed must come from a report, such as '2l-3r', got ${seed}`);
    }
    last = Number(digits);
    return { at: last, kind: kind as FailureKind };
  });
}
