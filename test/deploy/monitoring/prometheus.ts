// A real Prometheus with the files of deploy/prometheus, in which only the addresses and the times are changed.

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { freePort } from '../../support/free-ports.ts';
import { stopProcess } from '../../support/processes.ts';
import { tool } from '../tools.ts';
import { CONFIG_FILE, RULES_FILE } from './rules.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Prometheus {
  /** The labels of each series of the result. */
  query(query: string): Promise<readonly Labels[]>;
  stop(): Promise<void>;
}

const withoutWaiting = (rules: string): string =>
  rules.replace(/^ +for: .*\n/gm, '').replace(/\) > 300$/gm, ') > 0');

export async function startPrometheus(
  folder: string,
  targets: readonly string[],
  hasten = withoutWaiting,
): Promise<Prometheus> {
  const rules = hasten(readFileSync(RULES_FILE, 'utf8'));
  const config = readFileSync(CONFIG_FILE, 'utf8')
    .replaceAll('15s', '1s')
    .replace(/targets: .*/, `targets: ${JSON.stringify(targets)}`);
  writeFileSync(join(folder, basename(RULES_FILE)), rules);
  writeFileSync(join(folder, 'prometheus.yml'), config);
  const address = `127.0.0.1:${await freePort()}`;
  const child = spawn(
    tool('prometheus'),
    [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=series',
      `--web.listen-address=${address}`,
      '--log.level=error',
    ],
    { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] },
  );
  return {
    query: async (query) => {
      const response = await fetch(
        `http://${address}/api/v1/query?query=${encodeURIComponent(query)}`,
      );
      if (!response.ok) throw new Error(`${query}: ${await response.text()}`);
      const { data } = (await response.json()) as { data: { result: { metric: Labels }[] } };
      return data.result.map(({ metric }) => metric);
    },
    stop: () => stopProcess(child),
  };
}
