// One system under load: its servers, and its application in a process of its own.

import {
  type ChildProcess,
  execFileSync,
  fork,
  type SpawnOptions,
  spawn,
} from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { freePort } from '../../test/support/free-ports.ts';
import { cpuMicros, pidOf, treeCpuMicros } from '../../test/support/processes.ts';
import { startAssent } from '../lib/systems.ts';
import { startDbos, startDbosPython } from './dbos.ts';
import type { Driven, Load } from './driver.ts';
import { PYTHON, PYTHON_ENV } from './python.ts';
import { startRestate } from './restate.ts';
import type { Defer, Servers, StartServers } from './servers.ts';
import { linesOfCode, type Measurement } from './table.ts';
import { startTemporal, startTemporalPython } from './temporal.ts';

/** A load that takes so much longer than it starts orders has lost one. */
const HANGS_AFTER_MS = 60_000;

export interface System {
  readonly name: string;
  readonly startServers: StartServers;
  /** Holds the `workflowFiles`, and for TypeScript the `connectFile`. */
  readonly folder: string;
  /** Exports `connect`. Default: connect.ts. */
  readonly connectFile?: string;
  /** Its application is the Go program, with this argument. */
  readonly goSdk?: 'assent' | 'restate';
  /** Its application is the Python program, and this module has `connect`. */
  readonly pythonModule?: string;
  readonly workflowFiles: readonly string[];
}

function assentServers(build: { readonly main?: string } = {}): StartServers {
  return async (nodes, defer) => {
    const cluster = await startAssent({ nodes, ...build });
    defer(() => cluster.stop());
    const { urls, workers } = await cluster.target();
    return { version: '', addresses: urls, pids: workers.map(({ pid }) => pid) };
  };
}

/** Another release, with its own nodes and SDK. `checkout` must be built. */
export function referenceSystem(checkout: string): System {
  return {
    name: 'Reference',
    startServers: assentServers({ main: resolve(checkout, 'dist/server/main.js') }),
    folder: resolve(checkout, 'bench/workflows/assent'),
    workflowFiles: ['order.ts'],
  };
}

function pythonSystem(product: string, startServers: StartServers): System {
  const prefix = product.toLowerCase();
  return {
    name: `${product}-Python`,
    startServers,
    folder: 'python',
    pythonModule: `${prefix}_connect`,
    workflowFiles: [`${prefix}_order.py`],
  };
}

export const SYSTEMS: readonly System[] = [
  {
    name: 'Assent',
    startServers: assentServers(),
    folder: 'assent',
    workflowFiles: ['order.ts'],
  },
  {
    name: 'Restate',
    startServers: startRestate,
    folder: 'peers/restate',
    workflowFiles: ['order.ts'],
  },
  {
    name: 'Temporal',
    startServers: startTemporal,
    folder: 'peers/temporal',
    workflowFiles: ['order.ts', 'activities.ts'],
  },
  { name: 'DBOS', startServers: startDbos, folder: 'peers/dbos', workflowFiles: ['order.ts'] },
  {
    name: 'Assent-Remote',
    startServers: assentServers(),
    folder: 'assent',
    connectFile: 'remote-queue.ts',
    workflowFiles: ['order.ts'],
  },
  {
    name: 'Callback-Remote',
    startServers: assentServers(),
    folder: 'assent',
    connectFile: 'remote-callback.ts',
    workflowFiles: ['order.ts'],
  },
  {
    name: 'Assent-Go',
    startServers: assentServers(),
    folder: 'go',
    goSdk: 'assent',
    workflowFiles: ['assent_order.go'],
  },
  {
    name: 'Restate-Go',
    startServers: startRestate,
    folder: 'go',
    goSdk: 'restate',
    workflowFiles: ['restate_order.go'],
  },
  pythonSystem('Assent', assentServers()),
  pythonSystem('DBOS', startDbosPython),
  pythonSystem('Temporal', startTemporalPython),
];

const GO_APPLICATION = join(import.meta.dirname, '../results/local/workflows-go');

export function buildGoApplication(): void {
  execFileSync('go', ['build', '-buildvcs=false', '-o', GO_APPLICATION, '.'], {
    cwd: join(import.meta.dirname, 'go'),
    stdio: ['ignore', 2, 2],
  });
}

const path = (...parts: string[]): string => resolve(import.meta.dirname, ...parts);

export function workflowLines({ folder, workflowFiles }: System): number {
  const read = (file: string) => readFileSync(path(folder, file), 'utf8');
  return linesOfCode(workflowFiles.map(read).join('\n'));
}

function startApplication(
  system: System,
  { addresses }: Servers,
  options: SpawnOptions,
): ChildProcess {
  const { folder, goSdk, pythonModule, connectFile = 'connect.ts' } = system;
  if (goSdk !== undefined) return spawn(GO_APPLICATION, [goSdk, ...addresses], options);
  if (pythonModule !== undefined) {
    return spawn(PYTHON, [path(folder, 'application.py'), pythonModule, ...addresses], options);
  }
  // A reference's SDK resolves only from its own checkout.
  const applicationFolder = isAbsolute(folder) ? dirname(folder) : '.';
  const parameters = [path(folder, connectFile), ...addresses];
  return fork(path(applicationFolder, 'application.ts'), parameters, options);
}

export class RunningSystem {
  readonly name: string;
  readonly servers: Servers;
  readonly #application: ChildProcess;
  readonly #exited: Promise<unknown>;

  private constructor(name: string, servers: Servers, application: ChildProcess) {
    this.name = name;
    this.servers = servers;
    this.#application = application;
    this.#exited = once(application, 'exit');
  }

  static async start(system: System, nodes: number, defer: Defer): Promise<RunningSystem> {
    const servers = await system.startServers(nodes, defer);
    const options: SpawnOptions = {
      // Standard output is for the tables.
      stdio: ['ignore', 2, 2, 'ipc'],
      env: {
        ...process.env,
        ...PYTHON_ENV,
        NODE_ENV: 'production',
        RESTATE_LOGGING: process.env['RESTATE_LOGGING'] ?? 'ERROR',
        SERVICES_PORT: String(await freePort()),
        TSX_TSCONFIG_PATH: path('peers/tsconfig.json'),
      },
    };
    const application = startApplication(system, servers, options);
    const running = new RunningSystem(system.name, servers, application);
    defer(() => {
      application.kill('SIGKILL');
      return running.#exited;
    });
    await running.#message(2 * HANGS_AFTER_MS);
    return running;
  }

  serverMicros(): number {
    return this.servers.pids.reduce((sum, pid) => sum + treeCpuMicros(pid), 0);
  }

  async measure(load: Load): Promise<Omit<Measurement, 'nodes' | 'round'>> {
    const pid = pidOf(this.#application);
    const [serverBefore, applicationBefore] = [this.serverMicros(), cpuMicros(pid)];
    this.#application.send(load);
    const driven = (await this.#message(load.startingMs + HANGS_AFTER_MS)) as Driven;
    const { mistakes, workflows } = driven;
    if (mistakes.length > 0) {
      const examples = mistakes.slice(0, 5).join('\n');
      throw new Error(`${this.name}: ${mistakes.length} of ${workflows} were wrong:\n${examples}`);
    }
    return {
      ...driven,
      system: this.name,
      signal: load.signal,
      clients: load.clients,
      serverMicros: (this.serverMicros() - serverBefore) / workflows,
      applicationMicros: (cpuMicros(pid) - applicationBefore) / workflows,
    };
  }

  async #message(withinMs: number): Promise<unknown> {
    const signal = AbortSignal.timeout(withinMs);
    const sent: Promise<unknown[]> = once(this.#application, 'message', { signal });
    const [message] = await Promise.race([sent.catch(() => []), this.#exited.then(() => [])]);
    if (message !== undefined) return message;
    throw new Error(`the application of ${this.name} ${signal.aborted ? 'hangs' : 'has ended'}`);
  }
}
