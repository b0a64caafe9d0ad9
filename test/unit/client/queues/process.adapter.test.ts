// A program that is nothing but a worker.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';

const CLIENT = new URL('../../../../src/client/index.ts', import.meta.url).href;
const PROGRAM = `
  import { createClient, createWorkflow } from '${CLIENT}';
  const workflows = [createWorkflow({ name: 'order', run: async () => {} })];
  const worker = createClient({ endpoints: [process.argv[1]] }).worker({ queue: 'shop', workflows });
  process.once('SIGTERM', () => worker.close());`;

it('stays alive between failed polls, and ends when its worker is closed', async () => {
  let polls = 0;
  const server = createServer((_request, response) => {
    // The third poll stays open.
    if (++polls !== 3) response.writeHead(503, { connection: 'close' }).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const words = ['--import', 'tsx', '--input-type=module', '--eval', PROGRAM, url];
  const child = spawn(process.execPath, words, { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  await expect.poll(() => polls, { timeout: 30_000 }).toBe(3);
  child.kill('SIGTERM');
  expect(await exited).toEqual([0, null]);
});
