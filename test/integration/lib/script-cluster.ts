// A place for a cluster of cluster/up.sh, with a folder and ports of its own, and a shell in which the
// scripts of cluster/ mean this cluster.

import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePortRange } from '../../helpers/free-ports.ts';
import { ROOT } from '../../helpers/pattern-pages.ts';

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

  private constructor(basePort: number) {
    this.basePort = basePort;
  }

  /** Nothing runs yet. */
  static async create(): Promise<ScriptCluster> {
    return new ScriptCluster(await freePortRange(PORTS));
  }

  /** Runs commands in the root of the checkout, up to the first one that fails. */
  attempt(commands: string): Promise<Ran> {
    const env = {
      ...process.env,
      PATH: `${dirname(process.execPath)}:${process.env['PATH'] ?? ''}`,
      ASSENT_CLUSTER_DATA: this.data,
      ASSENT_BASE_PORT: String(this.basePort),
    };
    const words = ['-euo', 'pipefail', '-c', `exec 2>&1\n${commands}`];
    const options = { cwd: ROOT, env, timeout: HANGS_AFTER_MS };
    return new Promise((resolve) => {
      const child = execFile('bash', words, options, (_error, output) =>
        resolve({ code: child.exitCode ?? -1, output }),
      );
    });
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
