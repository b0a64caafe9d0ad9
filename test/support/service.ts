// An application's process, which a test kills and restarts.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';

export class Service {
  readonly #ready: string;
  readonly #stopped: string | undefined;
  readonly #spawn: () => ChildProcess;
  #child: ChildProcess | undefined;
  #output = '';

  /**
   * It has started when it prints `ready`. On SIGTERM it must exit with 0, unless it has `stopped`:
   * uvicorn prints that after a graceful shutdown, and then raises the signal again.
   */
  constructor(
    [program = '', ...words]: readonly string[],
    cwd: string,
    env: NodeJS.ProcessEnv,
    ready = 'ready at',
    stopped?: string,
  ) {
    this.#ready = ready;
    this.#stopped = stopped;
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
    const exitsWithZero = signal === 'SIGTERM' && this.#stopped === undefined;
    expect(end, this.#output).toEqual(exitsWithZero ? [0, null] : [null, signal]);
    if (signal === 'SIGTERM' && this.#stopped !== undefined)
      await expect.poll(() => this.#output).toContain(this.#stopped);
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
