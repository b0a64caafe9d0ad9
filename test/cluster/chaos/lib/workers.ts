// The workers of one queue and one callback URL, each of which has half of the workflows. With Go, a
// process of sdk/go/internal/chaosworker polls the queue alone, and takes most callbacks, so
// workflows also move between the two SDKs in mid-flight.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import {
  type AssentClient,
  UnavailableError,
  type Worker,
  type Workflow,
} from '../../../../src/client/index.ts';

export const LANGUAGES = ['TypeScript', 'Go'] as const;

export type Starter = Pick<Worker, 'start' | 'handle'>;

const QUEUE = 'chaos';
const MODULE = join(import.meta.dirname, '../../../../sdk/go');
/** Of so many callbacks, TypeScript takes one. */
const TYPESCRIPT_ONE_IN = 5;

interface Options {
  readonly client: AssentClient;
  readonly endpoints: readonly string[];
  /** The callback is at `/assent`. */
  readonly origin: string;
  readonly workflows: readonly Workflow[];
}

export class Workers {
  /** What has stopped a run, apart from outages. */
  readonly errors: unknown[] = [];
  /** Runs that Go has begun for a callback, and workflows that only Go can run. */
  goRuns = 0;
  readonly #options: Options;
  readonly #binary: string | undefined;
  #worker: Worker;
  #go: { readonly process: ChildProcess; readonly url: string } | undefined;
  #callbacks = 0;

  private constructor(options: Options, binary: string | undefined) {
    this.#options = options;
    this.#binary = binary;
    this.#worker = this.#newWorker();
  }

  static async start(language: (typeof LANGUAGES)[number], options: Options): Promise<Workers> {
    const workers = new Workers(options, language === 'Go' ? await build() : undefined);
    onTestFinished(() => {
      workers.#worker.halt();
      workers.#go?.process.kill('SIGKILL');
    });
    await workers.#spawn();
    return workers;
  }

  /** With Go it has no worker, which would keep the first steps and the signals to itself. */
  get starter(): Starter {
    const { client, origin } = this.#options;
    const worker = this.#binary === undefined ? this.#worker : undefined;
    return {
      start: async (workflow, input, options) => {
        // By the gid, so that a retry starts the workflow in the same way.
        const way =
          createHash('sha256')
            .update(options?.gid ?? '')
            .digest()
            .readUInt8() % 4;
        if (way === 0 && worker !== undefined) return worker.start(workflow, input, options);
        const destination = way < 2 ? { queue: QUEUE } : { callback: `${origin}/assent` };
        const handle = await client.startWorkflow(workflow, input, { ...options, ...destination });
        if (way < 2 && worker === undefined) this.goRuns += 1;
        return handle;
      },
      handle: (workflow, gid) => worker?.handle(workflow, gid) ?? client.workflow(workflow, gid),
    };
  }

  async serveCallback(path: string): Promise<{ readonly status: number; readonly body: string }> {
    this.#callbacks += 1;
    if (this.#go === undefined || this.#callbacks % TYPESCRIPT_ONE_IN === 0)
      return this.#worker.serveCallback(path);
    try {
      const response = await fetch(this.#go.url + path, { method: 'POST' });
      if (response.ok) this.goRuns += 1;
      return { status: response.status, body: await response.text() };
    } catch {
      return { status: 502, body: '' };
    }
  }

  /** Stops the workers dead, and starts new ones. */
  async crash(): Promise<void> {
    this.#worker.halt();
    this.#worker = this.#newWorker();
    this.#go?.process.kill('SIGKILL');
    await this.#spawn();
  }

  #newWorker(): Worker {
    const { client, origin, workflows } = this.#options;
    return client.worker({
      ...(this.#binary === undefined && { queue: QUEUE }),
      callback: `${origin}/assent`,
      workflows,
      log: () => undefined,
      onError: (error) => error instanceof UnavailableError || this.errors.push(error),
    });
  }

  async #spawn(): Promise<void> {
    if (this.#binary === undefined) return;
    const process = spawn(this.#binary, [this.#options.origin, ...this.#options.endpoints]);
    createInterface(process.stderr).on(
      'line',
      (line) => /outage=true|polls? its queue/.test(line) || this.errors.push(line),
    );
    const [url] = (await once(createInterface(process.stdout), 'line')) as [string];
    this.#go = { process, url };
  }
}

async function build(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'assent-chaos-go-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const binary = join(folder, 'worker');
  const command = ['build', '-C', MODULE, '-race', '-buildvcs=false', '-o', binary];
  await promisify(execFile)('go', [...command, './internal/chaosworker']);
  return binary;
}
