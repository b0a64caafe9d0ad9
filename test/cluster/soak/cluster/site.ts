// Where a run takes place: its addresses, its programs, and the folder that `assent init` writes.

import { execFile } from 'node:child_process';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { generateWorkerKeys } from '../../../../src/client/index.ts';
import type { Programs } from './programs.ts';

/** Below those of test/support/free-ports.ts, so that nobody takes one while its process is down. */
export const PORTS = { http: 9789, grpc: 9790, peer: 9791, bank: 9792, worker: 9793 };
/** The name of the token of the clients and the worker. */
export const CALLER = 'transfers';
/** A program does not get the terminal's Ctrl+C, and ends together with this process, even if that is killed. */
export const LAUNCHER = ['setsid', 'setpriv', '--pdeathsig', 'KILL'] as const;
const COMMAND_MS_MAX = 120_000;

/** The process id makes these loopback addresses the run's own. */
const hostOf = (number: number): string =>
  `127.${1 + ((process.pid >> 8) % 250)}.${process.pid % 256}.${number}`;

export class Site {
  readonly directory: string;
  readonly programs: Programs;
  readonly hosts = [1, 2, 3].map(hostOf);
  /** Of the bank, the worker and restored nodes. */
  readonly serviceHost = hostOf(4);
  readonly bankUrl = `https://${this.serviceHost}:${PORTS.bank}`;
  readonly workerUrl = `https://${this.serviceHost}:${PORTS.worker}`;

  constructor(directory: string, programs: Programs) {
    this.directory = directory;
    this.programs = programs;
  }

  async init(): Promise<void> {
    await this.#run(this.programs.cli, ['init', ...this.hosts]);
    await this.assent('cert', 'issue', 'api', 'service', this.serviceHost);
    const { privateKeys, publicKeys } = generateWorkerKeys(CALLER);
    this.write('worker-private-keys.json', JSON.stringify(privateKeys));
    this.write('worker-public-keys.json', JSON.stringify(publicKeys));
    await this.exportSigningKeys();
  }

  async exportSigningKeys(): Promise<void> {
    const audience = `${this.bankUrl},${this.workerUrl}`;
    this.write(
      'service-keys.json',
      await this.assent('signing-key', 'export', '--audience', audience),
    );
  }

  /** In the folder of `assent init`. */
  path(...names: readonly string[]): string {
    return join(this.directory, 'assent-cluster', ...names);
  }

  read(...names: readonly string[]): string {
    return readFileSync(this.path(...names), 'utf8');
  }

  /** Atomically, because running programs read these files. */
  write(name: string, text: string): void {
    writeFileSync(this.path(`${name}.new`), text, { mode: 0o600 });
    renameSync(this.path(`${name}.new`), this.path(name));
  }

  assent(...words: readonly string[]): Promise<string> {
    return this.#run(this.programs.cli, [...words, '--cluster-dir', this.path()]);
  }

  assentNode(words: readonly string[]): Promise<string> {
    return this.#run(this.programs.current, words);
  }

  async #run(main: string, words: readonly string[]): Promise<string> {
    const [program, ...args] = [...LAUNCHER, process.execPath, main, ...words];
    const env = { ...process.env, UV_THREADPOOL_SIZE: '16', NO_PROXY: '*' };
    const options = { cwd: this.directory, env, timeout: COMMAND_MS_MAX };
    try {
      return (await promisify(execFile)(program, args, options)).stdout;
    } catch (error) {
      const { killed, stderr } = error as { readonly killed: boolean; readonly stderr: string };
      const why = killed ? `did not end within ${COMMAND_MS_MAX / 1000} s` : 'failed';
      throw new Error(`"${words.join(' ')}" ${why}: ${stderr}`, { cause: error });
    }
  }
}
