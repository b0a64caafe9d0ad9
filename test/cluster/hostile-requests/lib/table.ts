// The table of a run, as Markdown.

import type { AttackReport, Observation } from './protocol.ts';

export interface Row {
  readonly name: string;
  readonly sends: string;
  readonly answers: AttackReport['answers'];
  readonly observation: Observation;
  readonly violations: readonly string[];
}

const HEADINGS = [
  'case',
  'what is sent',
  'its answers',
  'longest wait of others',
  'p99',
  'machine late by',
  'peak of memory, MiB',
  'longest turn, ms',
  'elections',
  'result',
];

export function renderTable(rows: readonly Row[]): string {
  return [HEADINGS, HEADINGS.map(() => '---'), ...rows.map(cells)]
    .map((line) => `| ${line.join(' | ')} |`)
    .join('\n');
}

function cells({ name, sends, answers, observation, violations }: Row): readonly string[] {
  const { longest, p99Ms, machineMs, nodes, elections } = observation;
  return [
    name,
    sends,
    counts(answers),
    milliseconds(longest.ms),
    milliseconds(p99Ms),
    milliseconds(machineMs),
    nodes.map(({ peakMiB }) => whole(peakMiB)).join(' '),
    nodes.map(({ turnMs }) => whole(turnMs)).join(' '),
    String(elections),
    violations.length === 0 ? 'passed' : '**failed**',
  ];
}

function counts(answers: AttackReport['answers']): string {
  const parts = Object.entries(answers).sort(([, a], [, b]) => b - a);
  return parts.length === 0
    ? 'none'
    : parts.map(([what, count]) => `${what} × ${count}`).join(', ');
}

function whole(value: number | undefined): string {
  return value === undefined ? '–' : String(Math.round(value));
}

function milliseconds(value: number): string {
  return `${Math.round(value)} ms`;
}
