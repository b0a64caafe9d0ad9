// The command line of the production profile.

import { parseArgs } from 'node:util';

const SYSTEM_NAMES = ['assent', 'dtm-redis-always', 'dtm-mariadb'] as const;
export type SystemName = (typeof SYSTEM_NAMES)[number] | 'reference';

export interface Options {
  readonly systems: readonly SystemName[];
  /** Another build's `dist/server/main.js`, which then runs as a further system. */
  readonly reference: string | undefined;
  /** Finished sagas in each store at the start. */
  readonly stored: number;
  readonly rounds: number;
  /** Measured at each rate. */
  readonly seconds: number;
  /** The first rate, in sagas a second. */
  readonly from: number;
  /** For the p99 of the added latency. */
  readonly boundMs: number;
  readonly roundTripMs: number;
  readonly fsyncMs: number;
  /** For Assent's nodes, each as `path=value`. */
  readonly settings: readonly string[];
}

function systemOf(name: string): SystemName {
  const known = SYSTEM_NAMES.find((one) => one === name);
  if (known === undefined)
    throw new Error(`--systems: "${name}" is none of ${SYSTEM_NAMES.join(', ')}`);
  return known;
}

export function readOptions(args = process.argv.slice(2)): Options {
  const { values } = parseArgs({
    args,
    options: {
      systems: { type: 'string', default: SYSTEM_NAMES.join() },
      reference: { type: 'string' },
      stored: { type: 'string', default: '1000000' },
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '8' },
      from: { type: 'string', default: '100' },
      'bound-ms': { type: 'string', default: '250' },
      'round-trip-ms': { type: 'string', default: '2' },
      'fsync-ms': { type: 'string', default: '2' },
      set: { type: 'string', multiple: true, default: [] },
    },
  });
  const countOf = (
    option: Exclude<keyof typeof values, 'systems' | 'reference' | 'set'>,
  ): number => {
    const count = Number(values[option]);
    if (Number.isSafeInteger(count) && count > 0) return count;
    throw new Error(`--${option}: "${values[option]}" is not a whole number above 0`);
  };
  const { reference } = values;
  const systems = [...new Set(values.systems.split(',').map(systemOf))];
  return {
    systems: reference === undefined ? systems : [...systems, 'reference'],
    reference,
    stored: countOf('stored'),
    rounds: countOf('rounds'),
    seconds: countOf('seconds'),
    from: countOf('from'),
    boundMs: countOf('bound-ms'),
    roundTripMs: countOf('round-trip-ms'),
    fsyncMs: countOf('fsync-ms'),
    settings: values.set,
  };
}
