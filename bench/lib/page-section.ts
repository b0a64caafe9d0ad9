// What docs/internals/benchmarks.md shows of a comparison: pictures, the table, and under which conditions.

import type { Comparison, Summary } from './comparison.ts';
import { conditionsText, renderTable, summarise, USUAL_KIND } from './comparison.ts';
import { barPlot, linePlot } from './plots.ts';

/** The load whose CPU times are drawn, if it was measured: both cores are busy and nothing piles up. */
const USUAL_CLIENTS = 64;

export interface Picture {
  readonly file: string;
  readonly title: string;
  readonly svg: string;
}

function clientsOf({ pace }: Summary): number | undefined {
  return pace.kind === 'closed' ? pace.clients : undefined;
}

function overClients(
  summaries: readonly Summary[],
  systems: readonly string[],
  value: 'perSecond' | 'p99Ms',
) {
  return systems.map((name) => ({
    name,
    points: summaries.flatMap((summary) => {
      const x = clientsOf(summary);
      if (summary.system !== name || x === undefined) return [];
      const { median, min, max } = summary[value];
      return [{ x, y: median, min, max }];
    }),
  }));
}

/** None when everything was measured at fixed rates. */
export function pictures(comparison: Comparison): readonly Picture[] {
  const summaries = summarise(comparison).filter(({ kind }) => kind === USUAL_KIND);
  const systems = comparison.systems.map(({ name }) => name);
  const clients = summaries.flatMap((summary) => clientsOf(summary) ?? []);
  if (clients.length === 0) return [];
  const drawn = clients.includes(USUAL_CLIENTS) ? USUAL_CLIENTS : Math.max(...clients);
  const bars = summaries
    .filter((summary) => clientsOf(summary) === drawn)
    .map(({ system, cpuMicros }) => ({
      name: system,
      parts: cpuMicros.map(({ role, micros }) => ({ label: role, value: micros.median })),
    }));
  const xTitle = 'clients, each of which sends its next saga when the one before is done';
  const line = (title: string, value: 'perSecond' | 'p99Ms') =>
    linePlot({
      title,
      xTitle,
      isLogarithmic: value === 'p99Ms',
      series: overClients(summaries, systems, value),
    });
  const titles = {
    throughput: 'Sagas per second (more is better)',
    latency: 'Milliseconds within which 99 % of the sagas are done (less is better)',
    cpu: `CPU time per saga in µs, ${drawn} clients (less is better)`,
  };
  return [
    { file: 'throughput.svg', title: titles.throughput, svg: line(titles.throughput, 'perSecond') },
    { file: 'latency.svg', title: titles.latency, svg: line(titles.latency, 'p99Ms') },
    { file: 'cpu.svg', title: titles.cpu, svg: barPlot(titles.cpu, bars) },
  ];
}

export function section(comparison: Comparison, images: readonly string[]): string {
  const rounds = new Set(comparison.measurements.map(({ round }) => round)).size;
  return [
    ...images,
    `Medians of ${rounds} rounds of ${comparison.secondsEach} s each, with the range over the rounds in brackets:`,
    renderTable(comparison),
    `Conditions: ${conditionsText(comparison)}.`,
  ].join('\n\n');
}

/** The page with `text` between the marks of that section. */
export function withSection(page: string, name: string, text: string): string {
  const begin = `<!-- ${name}: written by bench/page.ts -->`;
  const end = `<!-- ${name}: end -->`;
  const [from, to] = [page.indexOf(begin), page.indexOf(end)];
  if (from === -1 || to < from) throw new Error(`the page lacks ${begin} or ${end}`);
  return `${page.slice(0, from + begin.length)}\n\n${text.trim()}\n\n${page.slice(to)}`;
}
