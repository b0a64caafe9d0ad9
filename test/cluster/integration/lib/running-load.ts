// cluster/load.sh for as long as a test wants it. Its command is `cat`, so that notes get into the load's own log.

import type { Ran, ScriptCluster } from './script-cluster.ts';

export interface RunningLoad {
  note(line: string): void;
  /** Its log, with the audit. May be called again. */
  end(): Promise<Ran>;
}

/** Some eighty transfers a second, so that the processor is left for the nodes that start. */
const CALL_MS = 350;

export async function startLoad(cluster: ScriptCluster): Promise<RunningLoad> {
  const { child, ended } = cluster.launch(`CALL_MS=${CALL_MS} exec cluster/load.sh cat`);
  // If it has ended early, its log says why.
  child.stdin?.on('error', () => undefined);
  await Promise.race([ended, new Promise((resolve) => child.stdout?.once('data', resolve))]);
  return {
    note: (line) => void child.stdin?.write(`${line}\n`),
    end: () => {
      child.stdin?.end();
      return ended;
    },
  };
}
