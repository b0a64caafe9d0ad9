// A place for a cluster of cluster/up.sh, with a folder and ports of its own, and a shell in which the
// scripts of cluster/ and the command `assent` mean this cluster.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePortRange } from '../../../support/free-ports.ts';
import { ROOT } from '../../../support/pattern-pages.ts';

/** Enough for twenty nodes, or for a second cluster a hundred ports above the first. */
export const PORTS = 200;
/** Only for commands that hang. */
export const HANGS_AFTER_MS = 400_000;

export interface Ran {
  readonly code: number;
  /** Standard output and standard error, as a terminal would show them. */
  readonly output: string;
}

export class ScriptCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'assent-scripts-'));
  readonly data = join(this.folder, 'cluster');
  readonly basePort: number;
  readonly #environment: NodeJS.ProcessEnv;

  private constructor(basePort: number, environment: NodeJS.ProcessEnv) {
    this.basePort = basePort;
    this.#environment = environment;
  }

  /** Nothing runs yet. */
  static async create(environment: NodeJS.ProcessEnv = {}): Promise<ScriptCluster> {
    return new ScriptCluster(await freePortRange(PORTS), environment);
  }

  /** Runs commands in the root of the checkout, up to the first one that fails. Their jobs end with them. */
  launch(commands: string): { readonly child: ChildProcess; readonly ended: Promise<Ran> } {
    const env = {
      ...process.env,
      // The shell of whoever runs the tests may point at a real cluster.
      ASSENT_ENDPOINTS: undefined,
      ASSENT_TOKEN: undefined,
      ASSENT_CLUSTER_DIR: undefined,
      ...this.#environment,
      PATH: `${join(ROOT, 'cluster')}:${dirname(process.execPath)}:${process.env['PATH'] ?? ''}`,
      ASSENT_CLUSTER_DATA: this.data,
      ASSENT_BASE_PORT: String(this.basePort),
    };
    const script = `exec 2>&1; trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n${commands}`;
    const child = spawn('bash', ['-euo', 'pipefail', '-c', script], { cwd: ROOT, env });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (more: string) => {
      output += more;
    });
    const ended = once(child, 'close').then(() => ({ code: child.exitCode ?? -1, output }));
    return { child, ended };
  }

  attempt(commands: string): Promise<Ran> {
    const { child, ended } = this.launch(commands);
    const timer = setTimeout(() => child.kill(), HANGS_AFTER_MS);
    return ended.finally(() => clearTimeout(timer));
  }

  /** What the commands print. Throws if one of them fails. */
  async run(commands: string): Promise<string> {
    const { code, output } = await this.attempt(commands);
    if (code === 0) return output;
    const logs = await this.attempt(`tail --lines=12 '${this.folder}'/*/node-*/node.log`);
    throw new Error(`${commands}\nended with ${code}:\n${output}\n${logs.output}`);
  }

  /** Also ends further clusters that were started directly under `folder`. */
  async destroy(): Promise<void> {
    for (const entry of readdirSync(this.folder, { withFileTypes: true })) {
      if (!entry.isDirectory()) continue;
      await this.attempt(`ASSENT_CLUSTER_DATA='${join(this.folder, entry.name)}' cluster/down.sh`);
    }
    rmSync(this.folder, { recursive: true, force: true });
  }
}
