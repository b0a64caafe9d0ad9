// Starts and kills worker.ts.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { Waiter } from '../../chaos/rig/timeouts.ts';
import { CALLER, LAUNCHER, PORTS, type Site } from '../cluster/site.ts';

export class WorkerProcess {
  readonly #site: Site;
  #child: ChildProcess | undefined;

  constructor(site: Site) {
    this.#site = site;
  }

  /** How it has ended although nobody ended it. */
  get unexpectedExit(): number | string | undefined {
    return this.#child?.exitCode ?? this.#child?.signalCode ?? undefined;
  }

  async start(waiter: Waiter): Promise<void> {
    const site = this.#site;
    const endpoints = site.hosts.map((host) => `https://${host}:${PORTS.http}`);
    const [program, ...args] = [...LAUNCHER, process.execPath, site.programs.worker];
    const log = openSync(join(site.directory, 'worker.log'), 'a');
    this.#child = spawn(program, [...args, site.workerUrl, site.path(), CALLER, ...endpoints], {
      stdio: ['ignore', log, log],
      env: { ...process.env, NODE_EXTRA_CA_CERTS: site.path('authority.pem') },
    });
    closeSync(log);
    await waiter.until('the worker listens', () => this.timeReference());
  }

  /** In milliseconds. */
  async timeReference(): Promise<number> {
    const startedMs = performance.now();
    await (await fetch(`${this.#site.workerUrl}/reference`)).arrayBuffer();
    return performance.now() - startedMs;
  }

  async kill(): Promise<void> {
    const child = this.unexpectedExit === undefined ? this.#child : undefined;
    this.#child = undefined;
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
  }
}
