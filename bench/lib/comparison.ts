// What bench/compare.ts measured, and what it amounts to: for every load and system the median over the
// rounds with its range, and the ratios to the floor and to dtm on Redis.

import type { Conditions, FlushTime } from './conditions.ts';
import { conditionsLine } from './conditions.ts';
import type { Pace } from './pace.ts';
import { paceText } from './pace.ts';

export interface Measurement {
  readonly round: number;
  readonly system: string;
  /** One of bench/lib/kinds.ts. */
  readonly kind: string;
  readonly pace: Pace;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly errors: number;
  /** CPU time per saga of each process: that which answers the client first. */
  readonly cpuMicros: readonly { readonly role: string; readonly micros: number }[];
  /** The part of the leader's CPU time that its main thread took. Undefined without a leader. */
  readonly mainThreadMicros?: number | undefined;
}

export interface Comparison {
  readonly conditions: Conditions;
  /** Measured before every round. */
  readonly flushes: readonly FlushTime[];
  readonly secondsEach: number;
  /** In the order of the table. */
  readonly systems: readonly { readonly name: string; readonly version?: string | undefined }[];
  readonly measurements: readonly Measurement[];
}

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

export interface Summary {
  readonly system: string;
  readonly kind: string;
  readonly pace: Pace;
  readonly perSecond: Spread;
  readonly p50Ms: Spread;
  readonly p99Ms: Spread;
  readonly cpuMicros: readonly { readonly role: string; readonly micros: Spread }[];
  readonly mainThreadMicros: number | undefined;
  readonly errors: number;
  /** Medians of the ratios within each round; undefined without a floor. */
  readonly toFloor: { readonly perSecond: number; readonly cpu: number } | undefined;
  /** The same for the throughput of dtm on Redis. */
  readonly toDtmRedis: number | undefined;
}

export const FLOOR = 'floor';
const DTM_REDIS = 'dtm-redis';
/** Systems whose names end in this are one process, and are compared with the floor of one process. */
const SINGLE = '-single';
/** What is measured unless somebody asks for something else; the tables do not name it. */
export const USUAL_KIND = 'two-branches-wait';

export function spreadOf(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b);
  const upper = sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
  const lower = sorted[Math.ceil(sorted.length / 2) - 1] ?? Number.NaN;
  return {
    median: (lower + upper) / 2,
    min: sorted[0] ?? Number.NaN,
    max: sorted.at(-1) ?? Number.NaN,
  };
}

function cpuOfAll({ cpuMicros }: Measurement): number {
  return cpuMicros.reduce((sum, { micros }) => sum + micros, 0);
}

function summaryOf(
  system: string,
  own: readonly Measurement[],
  floors: readonly Measurement[],
  dtms: readonly Measurement[],
): Summary | undefined {
  const [first] = own;
  if (first === undefined) return undefined;
  const spread = (value: (measurement: Measurement) => number) => spreadOf(own.map(value));
  const ratio = (others: readonly Measurement[], value: (measurement: Measurement) => number) =>
    spreadOf(
      own.flatMap((measurement) => {
        const other = others.find(({ round }) => round === measurement.round);
        return other === undefined ? [] : [value(measurement) / value(other)];
      }),
    ).median;
  const mainThreads = own.flatMap(({ mainThreadMicros }) => mainThreadMicros ?? []);
  return {
    system,
    kind: first.kind,
    pace: first.pace,
    perSecond: spread(({ perSecond }) => perSecond),
    p50Ms: spread(({ p50Ms }) => p50Ms),
    p99Ms: spread(({ p99Ms }) => p99Ms),
    cpuMicros: first.cpuMicros.map(({ role }, at) => ({
      role,
      micros: spread(({ cpuMicros }) => cpuMicros[at]?.micros ?? Number.NaN),
    })),
    mainThreadMicros: mainThreads.length === 0 ? undefined : spreadOf(mainThreads).median,
    errors: own.reduce((sum, { errors }) => sum + errors, 0),
    toFloor:
      floors.length === 0
        ? undefined
        : { perSecond: ratio(floors, ({ perSecond }) => perSecond), cpu: ratio(floors, cpuOfAll) },
    toDtmRedis: dtms.length === 0 ? undefined : ratio(dtms, ({ perSecond }) => perSecond),
  };
}

function loadText({ kind, pace }: Pick<Measurement, 'kind' | 'pace'>): string {
  return kind === USUAL_KIND ? paceText(pace) : `${kind}, ${paceText(pace)}`;
}

/** By load, and for each load in the order of the systems. */
export function summarise({ systems, measurements }: Comparison): readonly Summary[] {
  return [...new Set(measurements.map(loadText))].flatMap((load) => {
    const atLoad = measurements.filter((measurement) => loadText(measurement) === load);
    return systems.flatMap(({ name }) => {
      const floor = name.endsWith(SINGLE) ? FLOOR + SINGLE : FLOOR;
      const of = (wanted: string) => atLoad.filter(({ system }) => system === wanted);
      return summaryOf(name, of(name), of(floor), of(DTM_REDIS)) ?? [];
    });
  });
}

function whole(value: number): string {
  return Math.round(value).toLocaleString('en');
}

/** Three digits, which is more than the noise leaves. */
export function short(value: number): string {
  return value >= 100 ? whole(value) : value.toPrecision(value >= 1 ? 3 : 2);
}

export function cell(spread: Spread): string {
  const { median, min, max } = spread;
  return min === max ? short(median) : `${short(median)} (${short(min)}–${short(max)})`;
}

function cpuCell({ cpuMicros, mainThreadMicros }: Summary): string {
  const mainThread =
    mainThreadMicros === undefined ? '' : ` (main thread ${whole(mainThreadMicros)})`;
  return cpuMicros
    .map(
      ({ role, micros }) => `${role} ${whole(micros.median)}${role === 'leader' ? mainThread : ''}`,
    )
    .join(', ');
}

const HEADINGS = [
  ...['load', 'system', 'per second', '× floor', `× ${DTM_REDIS}`, 'p50 ms', 'p99 ms'],
  ...['CPU µs each', 'CPU × floor', 'errors'],
];

/** As Markdown. */
export function renderTable(comparison: Comparison): string {
  const rows = summarise(comparison).map((summary) => [
    loadText(summary),
    summary.system,
    cell(summary.perSecond),
    summary.toFloor?.perSecond.toFixed(2) ?? '',
    summary.toDtmRedis?.toFixed(2) ?? '',
    cell(summary.p50Ms),
    cell(summary.p99Ms),
    cpuCell(summary),
    summary.toFloor?.cpu.toFixed(1) ?? '',
    `${summary.errors}`,
  ]);
  const lines = [HEADINGS, HEADINGS.map(() => '---'), ...rows];
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** What the floor takes for a saga at 64 clients on an ordinary machine, at most. A slower floor would flatter all others. */
const FLOOR_MICROS_MAX = { leader: 120, follower: 20 };

/** A sentence for the reader if the floor took more than it should; otherwise none. */
export function floorWarnings(comparison: Comparison): readonly string[] {
  const { leader, follower } = FLOOR_MICROS_MAX;
  return summarise(comparison)
    .filter(({ system, pace }) => system === FLOOR && pace.kind === 'closed' && pace.clients === 64)
    .filter(({ cpuMicros }) =>
      cpuMicros.some(({ role, micros }) => micros.median > (role === 'leader' ? leader : follower)),
    )
    .map(
      (floor) =>
        `The floor should take at most ${leader} µs on its leader and ${follower} on a follower, and took more (${cpuCell(floor)}). Unless the machine was slow by as much, the ratios to it are too good.`,
    );
}

/** Under which conditions it was measured, without which the table means little. */
export function conditionsText({ conditions, systems, flushes }: Comparison): string {
  const versions = systems.flatMap(({ name, version }) =>
    version === undefined ? [] : `${name} ${version}`,
  );
  const p50 = spreadOf(flushes.map(({ p50Ms }) => p50Ms));
  const p99 = spreadOf(flushes.map(({ p99Ms }) => p99Ms));
  const flush = `writing and flushing 4 KiB took ${cell(p50)} ms, and ${cell(p99)} ms at the 99th percentile`;
  return [conditionsLine(conditions), ...versions, flush].join(' · ');
}
