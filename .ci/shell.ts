// Runs the command of a step, and prints its output and its times.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Setup } from './setups.ts';
import type { Step } from './step.ts';
import { judgeReport, type Report, skippedTests, vitestCommand } from './vitest.ts';

/** Of a command that has passed. */
const SHOWN_LINES = 8;
const SUPERVISED = '.ci/supervised.sh';
const ISOLATED = '.ci/isolated.sh';

export interface Timing {
  readonly name: string;
  readonly wallSeconds: number;
  readonly cpuSeconds: number;
}

export function hasNamespaces(): boolean {
  return spawnSync(ISOLATED, ['true']).status === 0;
}

/** Adds up what bash's `times` has written. A stopped command has no file. */
function cpuSecondsIn(path: string): number {
  const parts = existsSync(path)
    ? [...readFileSync(path, 'utf8').matchAll(/(\d+)m(\d+)\D(\d+)s/g)]
    : [];
  return parts.reduce((sum, [, m, s, ms]) => sum + 60 * Number(m) + Number(`${s}.${ms}`), 0);
}

export class Shell {
  readonly timings: Timing[] = [];
  readonly #scratch: string;
  readonly #setups: readonly Setup[];
  readonly #print: (text: string) => void;

  constructor(scratch: string, setups: readonly Setup[], print: (text: string) => void) {
    this.#scratch = scratch;
    this.#setups = setups;
    this.#print = print;
  }

  /** Why it has failed, or undefined. */
  async run(step: Step, signal: AbortSignal): Promise<string | undefined> {
    const { name } = step;
    this.#print(`::: ${name}`);
    const startedMs = performance.now();
    const code = await this.#execute(step, signal);
    const wallSeconds = Math.round((performance.now() - startedMs) / 1_000);
    const cpuSeconds = Math.round(cpuSecondsIn(this.#path(step, 'times')));
    this.timings.push({ name, wallSeconds, cpuSeconds });

    const output = readFileSync(this.#path(step, 'log'), 'utf8').trimEnd();
    const reason = code === 0 ? this.#judge(step, output) : `it has exited with ${code}`;
    const isShort = reason === undefined || signal.aborted;
    if (output !== '')
      this.#print(isShort ? output.split('\n').slice(-SHOWN_LINES).join('\n') : output);
    const result = reason === undefined ? 'ok' : 'FAILED';
    this.#print(
      `::: ${name}: ${signal.aborted ? 'stopped' : result} (${wallSeconds} s, ${cpuSeconds} s of CPU)`,
    );
    return reason;
  }

  #path({ name }: Step, extension: 'log' | 'json' | 'times'): string {
    return join(this.#scratch, `${name}.${extension}`);
  }

  #judge(step: Step, output: string): string | undefined {
    if (step.command === undefined) {
      const report = JSON.parse(readFileSync(this.#path(step, 'json'), 'utf8')) as Report;
      for (const name of skippedTests(step, report)) this.#print(`${step.name} skips: ${name}`);
      return judgeReport(step, report);
    }
    return step.prints?.test(output) === false
      ? `it has not printed ${String(step.prints)}`
      : undefined;
  }

  #environment(step: Step): NodeJS.ProcessEnv {
    const env = {
      ...process.env,
      NO_COLOR: '1',
      // Hundreds of nodes are started. From Node 22 on, they need not all compile the same code.
      NODE_COMPILE_CACHE: join(this.#scratch, 'compiled'),
      ASSENT_TEST_PACKAGES: this.#scratch,
    };
    for (const setup of this.#setups)
      if (step.needs?.includes(setup.name)) Object.assign(env, setup.provides?.(step));
    return { ...env, ...step.env };
  }

  async #execute(step: Step, signal: AbortSignal): Promise<number | null> {
    const words = [
      ...(step.load === 'busy' ? ['nice'] : []),
      ...(step.network === undefined ? [ISOLATED] : []),
      ...(step.command === undefined
        ? vitestCommand(step, this.#path(step, 'json'))
        : ['bash', '-c', step.command]),
    ];
    const output = openSync(this.#path(step, 'log'), 'w');
    const child = spawn(SUPERVISED, [this.#path(step, 'times'), ...words], {
      stdio: ['ignore', output, output],
      env: this.#environment(step),
    });
    closeSync(output);
    const stop = (): void => void child.kill('SIGTERM');
    signal.addEventListener('abort', stop);
    const [code] = (await once(child, 'exit')) as [number | null];
    signal.removeEventListener('abort', stop);
    return code;
  }
}
