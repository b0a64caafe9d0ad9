// Runs steps in their order, as soon as their setups have passed and a slot is free.

import assert from 'node:assert/strict';
import type { Step } from './step.ts';

export interface ScheduleDeps {
  /** Why it has failed, or undefined. The signal ends it. */
  run(step: Step, signal: AbortSignal): Promise<string | undefined>;
  readonly signal: AbortSignal;
  readonly stopsAtFailure: boolean;
}

/** A step that is in neither was stopped, or was never started. */
export interface Summary {
  readonly passed: Set<string>;
  /** With the reasons. */
  readonly failed: Map<string, string>;
}

const SLOTS = 2;

function canRunTogether(steps: readonly Step[]): boolean {
  const count = (load: Step['load']): number => steps.filter((step) => step.load === load).length;
  if (count('alone') > 0) return steps.length === 1;
  return (
    count('download') <= 1 &&
    steps.filter(({ network }) => network === 'host').length <= 1 &&
    steps.length - count('download') - Math.min(1, count('waiting')) <= SLOTS
  );
}

function nextStep(
  steps: readonly Step[],
  running: readonly Step[],
  { passed, failed }: Summary,
): Step | undefined {
  const hasEnded = (name: string): boolean => passed.has(name) || failed.has(name);
  for (const step of steps.filter(({ name }) => !hasEnded(name))) {
    const isReady = !running.includes(step) && (step.needs ?? []).every(hasEnded);
    if (isReady && canRunTogether([...running, step])) return step;
    if (step.load === 'first') break;
  }
  return undefined;
}

export async function schedule(steps: readonly Step[], deps: ScheduleDeps): Promise<Summary> {
  const summary: Summary = { passed: new Set(), failed: new Map() };
  const running = new Map<Step, Promise<unknown>>();
  const failure = new AbortController();
  const signal = AbortSignal.any([deps.signal, failure.signal]);

  async function run(step: Step): Promise<void> {
    const missing = step.needs?.find((name) => summary.failed.has(name));
    const reason =
      missing === undefined ? await deps.run(step, signal).catch(String) : `it needs ${missing}`;
    if (signal.aborted) return;
    if (reason === undefined) summary.passed.add(step.name);
    else {
      summary.failed.set(step.name, reason);
      if (deps.stopsAtFailure) failure.abort();
    }
  }

  while (!signal.aborted && summary.passed.size + summary.failed.size < steps.length) {
    const step = nextStep(steps, [...running.keys()], summary);
    if (step === undefined) {
      assert.ok(running.size > 0, 'a step needs a setup that cannot start');
      await Promise.race(running.values());
    } else {
      const ended = run(step).then(() => running.delete(step));
      running.set(step, ended);
    }
  }
  await Promise.all(running.values());
  return summary;
}
