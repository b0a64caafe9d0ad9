// Raises the rate until each system misses the bound, and reports the last rate that it met. Pure.

import { cell, short, spreadOf } from '../lib/comparison.ts';

export interface Sample {
  readonly perSecond: number;
  /** Of the sagas that did not get the response of their outcome. */
  readonly errorShare: number;
  readonly p99Ms: number;
  readonly addedP50Ms: number;
  readonly addedP99Ms: number;
  /** For each saga. */
  readonly cpuMicros: number;
}

/** For each system, the samples that met the bound, by rising rate. */
export type Round = ReadonlyMap<string, readonly Sample[]>;

const RATE_FACTOR = 1.2;
const ERROR_SHARE_MAX = 0.001;

export function meetsBound({ errorShare, addedP99Ms }: Sample, boundMs: number): boolean {
  return errorShare <= ERROR_SHARE_MAX && addedP99Ms <= boundMs;
}

/**
 * The systems take turns at each rate, so a change in the machine's speed hits them all. A miss is
 * measured again, because one stall of the machine is enough for it.
 */
export async function ramp<Name extends string>(
  names: readonly Name[],
  { from, boundMs }: { readonly from: number; readonly boundMs: number },
  measure: (name: Name, perSecond: number) => Promise<Sample>,
): Promise<Round> {
  const round = new Map(names.map((name): [Name, Sample[]] => [name, []]));
  const left = new Set(names);
  for (let rate = from; left.size > 0; rate *= RATE_FACTOR) {
    for (const name of left) {
      let sample = await measure(name, Math.round(rate));
      if (!meetsBound(sample, boundMs)) sample = await measure(name, Math.round(rate));
      if (meetsBound(sample, boundMs)) round.get(name)?.push(sample);
      else left.delete(name);
    }
  }
  return round;
}

function rateOf(round: Round, name: string): number {
  return round.get(name)?.at(-1)?.perSecond ?? 0;
}

function rowOf(rounds: readonly Round[], name: string, dtms: readonly string[]): readonly string[] {
  const medianOf = (at: 0 | -1, field: keyof Sample): string => {
    const values = rounds.flatMap((round) => round.get(name)?.at(at)?.[field] ?? []);
    return values.length === 0 ? '' : short(spreadOf(values).median);
  };
  const ratios = rounds
    .map((round) => rateOf(round, name) / Math.max(0, ...dtms.map((dtm) => rateOf(round, dtm))))
    .filter(Number.isFinite);
  return [
    name,
    cell(spreadOf(rounds.map((round) => rateOf(round, name)))),
    ratios.length === 0 ? '' : cell(spreadOf(ratios)),
    ...(['addedP50Ms', 'addedP99Ms', 'p99Ms', 'cpuMicros'] as const).map((field) =>
      medianOf(-1, field),
    ),
    medianOf(0, 'addedP50Ms'),
  ];
}

/** Medians over the rounds, with the range in brackets. A rate of 0: it has missed the bound at the first rate. */
export function tableOf(rounds: readonly Round[]): string {
  const names = [...(rounds[0]?.keys() ?? [])];
  const dtms = names.filter((name) => name.startsWith('dtm'));
  const head = [
    'system',
    'highest rate, sagas/s',
    '× the better dtm',
    'added p50, ms',
    'added p99, ms',
    'whole p99, ms',
    'CPU µs each',
    'added p50 at the first rate, ms',
  ];
  const alignment = head.map((_, column) => (column === 0 ? '---' : '--:'));
  const rows = [head, alignment, ...names.map((name) => rowOf(rounds, name, dtms))];
  return rows.map((row) => `| ${row.join(' | ')} |`).join('\n');
}
