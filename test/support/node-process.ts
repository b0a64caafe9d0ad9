// Runs the program of a node. Every fixture and test that needs such a process comes here,
// unless its subject is a shipped way of starting one.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Settings, withDefaults } from './node-settings.ts';

export const MAIN = join(import.meta.dirname, '../../dist/server/main.js');
const EXIT_RESTART = 75;
const RESTART_DELAY_MS = 200;

export interface Place {
  /** Has `node.log`, and usually `node.yaml` and `data`. */
  readonly directory: string;
  /** Default: that of this checkout's dist/. */
  readonly main?: string;
  /** They override the configuration file. */
  readonly settings?: Settings;
  child?: ChildProcess | undefined;
}

/** Without `stdio`, the output goes to `node.log`. */
export interface Launch extends Pick<SpawnOptions, 'stdio' | 'uid' | 'gid' | 'timeout'> {
  readonly words?: readonly string[];
  /** For Node.js. */
  readonly nodeOptions?: readonly string[];
  /** Makes the command line from the node's. */
  readonly wrap?: (command: readonly string[]) => readonly string[];
}

export function spawnNode(place: Place, launch: Launch = {}): ChildProcess {
  const { directory, main = MAIN, settings = {} } = place;
  const { words = [], nodeOptions = [], wrap, ...options } = launch;
  if (!existsSync(main)) throw new Error(`${main} is missing: run npm run build first`);
  const file = join(directory, 'node.yaml');
  const text = existsSync(file) ? readFileSync(file, 'utf8') : undefined;
  const command = [
    ...[process.execPath, ...nodeOptions, main, ...words],
    ...(text === undefined ? [] : [`--config=${file}`]),
    ...Object.entries(withDefaults(settings, text)).map(([path, value]) => `--${path}=${value}`),
  ];
  const [program = '', ...args] = wrap?.(command) ?? command;
  const log = openSync(join(directory, 'node.log'), 'a');
  const env = { UV_THREADPOOL_SIZE: '16', ...process.env };
  const child = spawn(program, args, { stdio: ['ignore', log, log], env, ...options });
  closeSync(log);
  return child;
}

/** The exit code, or the signal. */
export async function endOf(child: ChildProcess): Promise<number | string> {
  const [code, signal] = (await once(child, 'exit')) as [number | null, string];
  return code ?? signal;
}

export function lastLinesOf({ directory }: Place): string {
  return readFileSync(join(directory, 'node.log'), 'utf8').split('\n').slice(-60).join('\n');
}

/** Runs the program with the node's configuration file, and no other settings of the node, until it ends. */
export async function runNode({ directory, main = MAIN }: Place, launch: Launch) {
  const child = spawnNode({ directory, main }, { ...launch, stdio: ['ignore', 'pipe', 'pipe'] });
  let text = '';
  for (const output of [child.stdout, child.stderr])
    output?.setEncoding('utf8').on('data', (more: string) => (text += more));
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, text };
}

async function mustRun(place: Place, words: readonly string[]): Promise<void> {
  const { code, text } = await runNode(place, { words });
  if (code !== 0) throw new Error(`"${words.join(' ')}" ended with ${String(code)}:\n${text}`);
}

/** Formats the voters of a new cluster. */
export async function formatNodes(nodes: readonly (Place & { readonly id: number })[]) {
  const newId = (): string => randomBytes(8).toString('hex');
  const voters = nodes.map(({ id }) => `${id}=${newId()}`).join();
  const words = ['--format', '--cluster-id', newId(), '--voters', voters];
  await Promise.all(nodes.map((node) => mustRun(node, words)));
}

/** Replaces the data of a stopped node. It then starts alone, in quarantine. */
export async function restoreNode(place: Place, backup: string): Promise<void> {
  rmSync(join(place.directory, 'data'), { recursive: true, force: true });
  await mustRun(place, ['data', 'restore', backup, '--accept-data-loss']);
}

/** A node process that is started again whenever it asks for that, as by cluster/start.sh. */
export class Supervised {
  readonly node: Place;
  readonly exits: (number | string)[] = [];
  readonly ended: Promise<number | string>;
  #stopping = false;
  #wake: () => void = () => undefined;

  /** `launcher` stands before the command of the node, and must replace itself with it. */
  constructor(node: Place, launcher: readonly string[] = []) {
    this.node = node;
    this.ended = this.#run({ wrap: (command) => [...launcher, ...command] });
  }

  /** Ends the process and the supervision. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#stopping = true;
    this.#wake();
    this.node.child?.kill('SIGCONT');
    this.node.child?.kill(signal);
    await this.ended;
  }

  async #run(launch: Launch): Promise<number | string> {
    for (;;) {
      this.node.child = spawnNode(this.node, launch);
      const end = await endOf(this.node.child);
      this.node.child = undefined;
      this.exits.push(end);
      if (end !== EXIT_RESTART || !(await this.#mayRestart())) return end;
    }
  }

  /** After the pause: whether the supervision still goes on. */
  async #mayRestart(): Promise<boolean> {
    if (!this.#stopping) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        setTimeout(resolve, RESTART_DELAY_MS);
      });
    }
    return !this.#stopping;
  }
}
