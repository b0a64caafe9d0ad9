// Follows the README's quick start in a checkout, with macOS imitated.

import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { freePortRange } from '../../support/free-ports.ts';
import { SYSTEMS } from './other-systems.ts';
import { block, type } from './reader.ts';

/** Returns a shell for further commands, and the first node's URL. The cluster runs until the test ends. */
export async function followQuickStartOnMacOs(checkout: string, settings: NodeJS.ProcessEnv = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'assent-quick-start-'));
  const [data, port] = [join(folder, 'a cluster'), await freePortRange(50)];
  const env = {
    ...process.env,
    ...SYSTEMS.macOS,
    ...settings,
    ASSENT_ENDPOINTS: undefined,
    ASSENT_TOKEN: undefined,
    ASSENT_CLUSTER_DATA: data,
    ASSENT_BASE_PORT: String(port),
  };
  const shell = (commands: string) => type(commands, checkout, env);
  onTestFinished(async () => {
    await shell('cluster/down.sh');
    rmSync(folder, { recursive: true });
  });

  const printed = await shell(block('README.md', 'quick start'));
  expect(printed).toContain('not a cent is missing');
  const tokenFile = /Log in there with the token in (.*)/.exec(printed)![1]!;
  expect(statSync(tokenFile).mode & 0o077).toBe(0);
  const url = `http://127.0.0.1:${port}`;
  const authorization = `Bearer ${readFileSync(tokenFile, 'utf8').trim()}`;
  expect((await fetch(`${url}/v1/tokens`, { headers: { authorization } })).status).toBe(200);
  expect((await fetch(`${url}/v1/tokens`)).status).toBe(401);
  expect(await shell('cluster/assent txn list')).toContain('demo-');
  return { shell, url, data };
}
