// The table and the pictures of the open loop. Pure.

import { cell, type Spread, spreadOf } from '../lib/comparison.ts';
import { linePlot } from '../lib/plots.ts';
import type { Sample } from './measure.ts';

type Figure = Exclude<keyof Sample, 'system'>;

const COLUMNS: readonly (readonly [Figure, title: string, factor?: number])[] = [
  ['perSecond', 'offered/s'],
  ['goodput', 'goodput/s'],
  ['refusedShare', 'refused, %', 100],
  ['failedShare', 'late or failed, %', 100],
  ['addedP50Ms', 'added p50, ms'],
  ['addedP99Ms', 'added p99, ms'],
  ['sustainedP99Ms', 'added p99 from 15 s on, ms'],
  ['cpuMicros', 'CPU µs each'],
  ['statusMs', 'slowest status, ms'],
  ['elections', 'elections'],
  ['recoveredP99Ms', 'added p99 5 s later, ms'],
  ['generatorCores', 'generator, % of a core', 100],
];
const PLOTS: readonly (readonly [Figure, file: string, title: string])[] = [
  ['goodput', 'goodput', 'Sagas per second that succeed within 5 s (more is better)'],
  ['addedP50Ms', 'p50', 'Added latency in ms, p50 (less is better)'],
  ['addedP99Ms', 'p99', 'Added latency in ms, p99 (less is better)'],
  ['cpuMicros', 'cpu', 'CPU time per successful saga in µs (less is better)'],
];

export function hasCollapsed({ failedShare }: Sample): boolean {
  return failedShare > 0.25;
}

function groupsOf(
  samples: readonly Sample[],
  keyOf: (sample: Sample) => string,
): readonly Sample[][] {
  const keys = [...new Set(samples.map(keyOf))];
  return keys.map((key) => samples.filter((sample) => keyOf(sample) === key));
}

function spreadIn(rounds: readonly Sample[], figure: Figure, factor = 1): Spread {
  return spreadOf(rounds.map((sample) => factor * sample[figure]));
}

export function rowOf(rounds: readonly Sample[]): string {
  const cells = COLUMNS.map(([figure, , factor]) => spreadIn(rounds, figure, factor));
  return `| ${rounds[0]?.system ?? ''} | ${cells.map((one) => (one.max === 0 ? '0' : cell(one))).join(' | ')} |`;
}

/** Medians over the rounds, with the range in brackets. */
export function tableOf(samples: readonly Sample[]): string {
  return [
    `| system | ${COLUMNS.map(([, title]) => title).join(' | ')} |`,
    `|---|${'--:|'.repeat(COLUMNS.length)}`,
    ...groupsOf(samples, ({ system, perSecond }) => `${perSecond} ${system}`).map(rowOf),
  ].join('\n');
}

export function picturesOf(
  samples: readonly Sample[],
): readonly { readonly file: string; readonly svg: string }[] {
  return PLOTS.map(([figure, file, title]) => {
    const isLogarithmic = figure !== 'goodput';
    const shown = samples.filter(({ goodput }) => goodput > 0 || !isLogarithmic);
    const series = groupsOf(shown, ({ system }) => system).map((own) => ({
      name: own[0]?.system.replace('-mariadb', '') ?? '',
      points: groupsOf(own, ({ perSecond }) => String(perSecond)).map((rounds) => {
        const { median, min, max } = spreadIn(rounds, figure);
        return { x: rounds[0]?.perSecond ?? 0, y: median, min, max };
      }),
    }));
    const xTitle = 'sagas offered per second';
    return {
      file: `open-loop-${file}.svg`,
      svg: linePlot({ title, xTitle, isLogarithmic, series }),
    };
  });
}
