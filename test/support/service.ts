// An application's process, which a test kills and restarts.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';

export class Service {
  readonly #ready: string;
  readonly #spawn: () => ChildProcess;
  #child: ChildProcess | undefined;
  #output = '';

  /** It has started when it prints `ready`. */
  constructor(
    [program = '', ...words]: readonly string[],
    cwd: string,
    env: NodeJS.ProcessEnv,
    ready = 'ready at',
  ) {
    this.#ready = ready;
    this.#spawn = () => spawn(program, words, { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
    onTestFinished(async () => {
      await this.#end('SIGKILL');
    });
  }

  async start(): Promise<void> {
    const child = this.#spawn();
    this.#child = child;
    this.#output = '';
    await new Promise<void>((resolve, reject) => {
      const read = (chunk: Buffer): void => {
        this.#output = (this.#output + chunk.toString()).slice(-8_192);
        if (chunk.includes(this.#ready)) resolve();
      };
      child.stdout?.on('data', read);
      child.stderr?.on('data', read);
      child.once('close', () => reject(new Error(`a service has ended:\n${this.#output}`)));
    });
  }

  async restart(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const end = await this.#end(signal);
    expect(end, this.#output).toEqual(signal === 'SIGTERM' ? [0, null] : [null, signal]);
    await this.start();
  }

  /** Undefined if it has ended by itself. */
  async #end(signal: NodeJS.Signals): Promise<unknown[] | undefined> {
    const child = this.#child;
    if (child?.exitCode !== null || child.signalCode !== null) return undefined;
    const exited = once(child, 'exit');
    child.kill(signal);
    return exited;
  }
}
