// A client in one language starts and signals a workflow in another, through a queue.
//
// Each program in refunds/ is the worker of the queue that has its language's name. With the
// arguments QUEUE GID CLAIM APPROVAL it is a client instead, and prints the result or the failure.

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { LocalCluster } from '../../support/local-cluster.ts';
import { PYTHON, PYTHON_SDK } from '../../support/python.ts';
import { Service } from '../../support/service.ts';

const run = promisify(execFile);
const SOURCES = join(import.meta.dirname, 'refunds');
const BUILD_TIMEOUT_MS = 600_000;
const CLAIM = { customer: 'Zoë <😀>', cents: 5_000_000_000 };

const folder = mkdtempSync(join(tmpdir(), 'assent-refunds-'));
const PROGRAMS = {
  typescript: [process.execPath, '--import', 'tsx', 'main.ts'],
  go: [join(folder, 'refunds')],
  python: [PYTHON, '-B', 'main.py'],
} as const;

beforeAll(async () => {
  const env = { ...process.env, GOWORK: 'off', GOFLAGS: '-buildvcs=false' };
  await run('go', ['build', '-o', ...PROGRAMS.go], { cwd: SOURCES, env });
}, BUILD_TIMEOUT_MS);
afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  ['typescript', 'python'],
  ['go', 'python'],
  ['python', 'typescript'],
  ['python', 'go'],
] as const)(
  'a client in %s gets the result and the failure of a workflow in %s',
  async (client, worker) => {
    const cluster = await LocalCluster.create({ nodes: 1 });
    onTestFinished(() => cluster.destroy());
    await cluster.startAll();
    const { url } = await cluster.leader();
    const env = { ...process.env, ASSENT_URL: url, PYTHONPATH: join(PYTHON_SDK, 'src') };
    await new Service(PROGRAMS[worker], SOURCES, env).start();

    async function request(gid: string, percent: number): Promise<unknown> {
      const [program, ...words] = PROGRAMS[client];
      const args = [...words, worker, gid, JSON.stringify(CLAIM), JSON.stringify({ percent })];
      return JSON.parse((await run(program, args, { cwd: SOURCES, env })).stdout);
    }

    expect(await request('approved', 40)).toEqual({ ...CLAIM, cents: 2_000_000_000, worker });
    expect(await request('declined', 0)).toEqual({
      kind: 'refused',
      step: 'assess',
      reason: 'step assess was refused: nothing is approved',
    });
  },
);
