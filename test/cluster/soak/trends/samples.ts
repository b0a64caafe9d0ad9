// What a run measures, and the files in which it keeps that.

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Period } from './trend.ts';

export interface NodeSample {
  readonly id: number;
  readonly isLeader: boolean;
  /** Of all threads, with buffers and without code, after a full garbage collection. Only the survivor has it. */
  readonly heapMiB: number | null;
  readonly residentMiB: number;
  readonly descriptors: number;
  /** In the data directory. */
  readonly files: number;
  readonly filesMiB: number;
}

/** Taken at the end of the calm that follows each event. */
export interface Sample {
  readonly atMs: number;
  readonly nodes: readonly NodeSample[];
  /** The median of the sagas that were waited for in the calm. Null: none has ended. */
  readonly latencyMs: number | null;
  /** The median of a request that involves no node, in the same calm. It shows how busy the host was. */
  readonly referenceMs: number | null;
}

export interface Recording {
  readonly samples: readonly Sample[];
  /** From the end of the warm-up to the end of the load. */
  readonly period: Period;
  /** The node that was not restarted in this period. */
  readonly survivorId: number;
}

export function saveSample(directory: string, sample: Sample): void {
  appendFileSync(join(directory, 'samples.jsonl'), `${JSON.stringify(sample)}\n`);
}

export function savePlan(directory: string, plan: Omit<Recording, 'samples'>): void {
  writeFileSync(join(directory, 'plan.json'), JSON.stringify(plan));
}

export function readRecording(directory: string): Recording {
  const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
  const lines = read('samples.jsonl').trimEnd().split('\n');
  const plan = JSON.parse(read('plan.json')) as Omit<Recording, 'samples'>;
  return { ...plan, samples: lines.map((line) => JSON.parse(line) as Sample) };
}
