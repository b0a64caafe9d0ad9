// The command line of the benchmark of slow services.

import { parseArgs } from 'node:util';
import { PROTOCOLS, type Protocol } from '../production/saga-plan.ts';

const SCENARIO_NAMES = [
  'rate',
  'crowd',
  'retry-storm',
  'hanging-route',
  'collapse',
  'steady-errors',
] as const;
const SYSTEM_NAMES = ['assent', 'dtm-redis'] as const;
export type ScenarioName = (typeof SCENARIO_NAMES)[number];
export type SystemName = (typeof SYSTEM_NAMES)[number];

export interface Options {
  readonly scenarios: readonly ScenarioName[];
  readonly systems: readonly SystemName[];
  /** Of `crowd` and `retry-storm`. */
  readonly protocols: readonly Protocol[];
  /** The clients of `crowd`, and the transactions that hang in `hanging-route`. */
  readonly crowd: number;
  /** The unit in which the scenarios count their phases. */
  readonly measureMs: number;
  /** For Assent's nodes, by path. */
  readonly settings: Readonly<Record<string, string>>;
}

function namesOf<T extends string>(option: string, text: string, known: readonly T[]): T[] {
  return text.split(',').map((name) => {
    const found = known.find((one) => one === name);
    if (found !== undefined) return found;
    throw new Error(`--${option}: "${name}" is none of ${known.join(', ')}`);
  });
}

function countOf(option: string, text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`--${option}: "${text}" is not a whole number above 0`);
}

function settingOf(text: string): [string, string] {
  const at = text.indexOf('=');
  if (at < 1) throw new Error(`--set: "${text}" is not PATH=VALUE`);
  return [text.slice(0, at), text.slice(at + 1)];
}

export function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      scenarios: { type: 'string', default: SCENARIO_NAMES.join() },
      systems: { type: 'string', default: SYSTEM_NAMES.join() },
      protocols: { type: 'string', default: PROTOCOLS.join() },
      crowd: { type: 'string', default: '5000' },
      seconds: { type: 'string', default: '14' },
      set: { type: 'string', multiple: true, default: [] },
    },
  });
  return {
    scenarios: namesOf('scenarios', values.scenarios, SCENARIO_NAMES),
    systems: namesOf('systems', values.systems, SYSTEM_NAMES),
    protocols: namesOf('protocols', values.protocols, PROTOCOLS),
    crowd: countOf('crowd', values.crowd),
    measureMs: 1000 * countOf('seconds', values.seconds),
    settings: Object.fromEntries(values.set.map(settingOf)),
  };
}
