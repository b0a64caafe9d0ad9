// The tables of docs/internals/benchmarks.md that compare workflows. Pure.

import { cell, short, spreadOf } from '../lib/comparison.ts';
import type { Driven, Load } from './driver.ts';

export interface Measurement extends Driven, Pick<Load, 'signal' | 'clients'> {
  readonly system: string;
  readonly nodes: number;
  readonly round: number;
  readonly serverMicros: number;
  readonly applicationMicros: number;
}

function table(headings: readonly string[], textColumns: number, rows: readonly string[][]) {
  const rule = headings.map((_heading, at) => (at < textColumns ? '---' : '--:'));
  return [headings, rule, ...rows].map((row) => `| ${row.join(' | ')} |`).join('\n');
}

/** Without comments, blank lines and imports. */
export function linesOfCode(source: string): number {
  const lines = source.replace(/^import \([^)]*\)/m, '').split('\n');
  return lines.filter(
    (line) => !/^\s*(\/\/|\/\*|\*|""".*"""$|# |(from \S+ )?import |package |$)/.test(line),
  ).length;
}

export function codeTable(lines: ReadonlyMap<string, number>): string {
  return table(['', ...lines.keys()], 1, [['lines of code', ...[...lines.values()].map(String)]]);
}

const HEADINGS = [
  ...['nodes', 'signal', 'system', 'clients', 'per second', 'Assent is faster by'],
  ...['p50 ms', 'p99 ms', 'CPU µs: servers + application', '1 client: p50 ms', 'p99 ms'],
  'signal to step, p50 ms: loaded, 1 client',
];

function stepMedian(measurements: readonly Measurement[]): readonly string[] {
  const values = measurements.flatMap(({ stepP50Ms }) => stepP50Ms ?? []);
  return values.length === 0 ? [] : [short(spreadOf(values).median)];
}

export function resultTable(measurements: readonly Measurement[]): string {
  const keyOf = ({ nodes, signal, system }: Measurement) => `${nodes} ${signal} ${system}`;
  const rows = [...new Set(measurements.map(keyOf))].map((key) => {
    const own = measurements.filter((each) => keyOf(each) === key);
    const loaded = own.filter(({ clients }) => clients > 1);
    const alone = own.filter(({ clients }) => clients === 1);
    const median = (
      of: readonly Measurement[],
      field: 'p50Ms' | 'p99Ms' | `${'server' | 'application'}Micros`,
    ) => short(spreadOf(of.map((each) => each[field])).median);
    // Within a language, and within a round, because the machine's speed drifts.
    const ratios = loaded.flatMap((peer) => {
      const ours = keyOf({ ...peer, system: peer.system.replace(/^[^-]+/, 'Assent') });
      const assent = measurements.find(
        (each) => keyOf(each) === ours && each.round === peer.round && each.clients > 1,
      );
      return assent === undefined || assent === peer ? [] : [assent.perSecond / peer.perSecond];
    });
    const { nodes, signal, system, clients } = loaded[0]!;
    return [
      ...[String(nodes), signal, system, String(clients)],
      cell(spreadOf(loaded.map(({ perSecond }) => perSecond))),
      ratios.length === 0 ? '' : `× ${cell(spreadOf(ratios))}`,
      ...[median(loaded, 'p50Ms'), median(loaded, 'p99Ms')],
      `${median(loaded, 'serverMicros')} + ${median(loaded, 'applicationMicros')}`,
      ...[median(alone, 'p50Ms'), median(alone, 'p99Ms')],
      [loaded, alone].flatMap(stepMedian).join(', '),
    ];
  });
  return table(HEADINGS, 3, rows);
}
