// Runs a minified build of an application such as app/, and restarts it after each kill.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';

export class Shop {
  kills = 0;
  /** What the process has written to stderr, which includes its warnings. */
  errors = '';
  ready: Promise<void>;
  readonly #program: string;
  readonly #env: NodeJS.ProcessEnv;
  #child: ChildProcess | undefined;

  constructor(app: string, folder: string, env: NodeJS.ProcessEnv) {
    this.#program = join(folder, 'shop.cjs');
    this.#env = env;
    symlinkSync(
      realpathSync(join(import.meta.dirname, 'node_modules')),
      join(folder, 'node_modules'),
    );
    this.ready = build({
      entryPoints: [join(app, 'main.ts')],
      outfile: this.#program,
      bundle: true,
      minify: true,
      platform: 'node',
      target: 'es2020',
      // Sentry instruments them as they load.
      packages: 'external',
    }).then(() => this.#start());
  }

  restart(): void {
    this.kills += 1;
    this.ready = this.stop().then(() => this.#start());
  }

  async stop(): Promise<void> {
    await this.ready;
    if (this.#child?.kill('SIGKILL') === true) await once(this.#child, 'exit');
  }

  #start(): Promise<void> {
    const child = fork(this.#program, {
      env: this.#env,
      execArgv: [],
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    this.#child = child;
    child.stderr?.on('data', (chunk: Buffer) => {
      this.errors += chunk.toString();
    });
    return new Promise((resolve, reject) => {
      child.once('message', () => resolve());
      child.once('close', () => reject(new Error(`the shop did not start: ${this.errors}`)));
    });
  }
}
