// A real nginx with the block of docs/reference/console.md. Only the node's address and the prefix are changed.

import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { blocksOf } from '../../support/pattern-pages.ts';
import { stopProcess } from '../../support/processes.ts';
import { until } from '../../unit/server/real-nodes.ts';
import { tool } from '../tools.ts';
import { nginxConfig } from './nginx.ts';

export interface PrefixProxy {
  /** The requests that were outside every prefix. */
  strays(): readonly string[];
  stop(): Promise<void>;
}

/** `nodes` has the HTTP port of a node for each prefix, such as `/assent`. */
export async function startPrefixProxy(
  port: number,
  nodes: Readonly<Record<string, number>>,
): Promise<PrefixProxy> {
  const block = blocksOf('console.md').find(({ language }) => language === 'nginx')!.text;
  const locations = Object.entries(nodes).map(([prefix, nodePort]) =>
    block.replaceAll('/assent', prefix).replace('10.0.0.1:36789', `127.0.0.1:${nodePort}`),
  );
  const folder = mkdtempSync(join(tmpdir(), 'assent-prefix-'));
  const server = `server {
    listen 127.0.0.1:${port};
    location = /started { return 204; }
    location / { access_log strays.log; return 404; }
    ${locations.join('')}
  }`;
  writeFileSync(join(folder, 'nginx.conf'), nginxConfig(server));
  const child = spawn(tool('nginx'), ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const stop = async () => {
    await stopProcess(child);
    rmSync(folder, { recursive: true });
  };
  const hasStarted = () =>
    fetch(`http://127.0.0.1:${port}/started`).then(
      ({ ok }) => ok,
      () => false,
    );
  await until(hasStarted).catch(async (cause: unknown) => {
    await stop();
    throw new Error('nginx does not serve', { cause });
  });
  const strays = () => readFileSync(join(folder, 'strays.log'), 'utf8').split('\n').slice(0, -1);
  return { strays, stop };
}
