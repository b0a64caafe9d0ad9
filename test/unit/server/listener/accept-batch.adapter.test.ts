// Connections are counted per event loop iteration. Another process opens them while this one is
// blocked, so that all of them wait in the kernel.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { acceptInBatches } from '../../../../src/server/listener/accept-batch.ts';
import { BACKLOG } from '../../../../src/server/listener/listening.ts';

async function listening(connectionsMax: number) {
  let acceptedCount = 0;
  const server = createServer((socket) => {
    acceptedCount += 1;
    socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1', BACKLOG), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const batchSize = new Promise<number>((resolve) =>
    acceptInBatches(server, connectionsMax, resolve),
  );
  /** Resolves to the connections accepted in each iteration that accepted any. */
  const burst = async (count: number): Promise<readonly number[]> => {
    const source = `for (let at = 0; at < ${count}; at += 1)
      require('node:net').connect(${port}, '127.0.0.1', function () { this.destroy(); });`;
    execFileSync(process.execPath, ['--eval', source], { stdio: 'pipe' });
    const counts: number[] = [];
    for (let left = count; left > 0; left -= acceptedCount) {
      acceptedCount = 0;
      await nextIteration();
      if (acceptedCount > 0) counts.push(acceptedCount);
    }
    return counts;
  };
  return { server, batchSize, burst };
}

it('after connections have queued once, each iteration accepts a bounded batch', async () => {
  const { server, batchSize, burst } = await listening(10_000);
  await burst(20);
  expect(await batchSize).toBe(64);
  expect(await burst(100)).toEqual([64, 36]);
  server.close();
  await expect(burst(1)).rejects.toThrow('ECONNREFUSED');
});

it('a small port takes an eighth of its limit at a time', async () => {
  const { batchSize, burst } = await listening(32);
  await burst(20);
  expect(await batchSize).toBe(4);
  expect(await burst(10)).toEqual([4, 4, 2]);
});

it('a port that closes while its handle is being copied is released', async () => {
  const { server, batchSize, burst } = await listening(10_000);
  await burst(9);
  server.close();
  expect(await batchSize).toBe(1);
  await expect(burst(1)).rejects.toThrow('ECONNREFUSED');
});

it('a port whose handle cannot be copied still accepts', async () => {
  const { execPath } = process;
  const { server, batchSize, burst } = await listening(10_000);
  server.once('connection', () => {
    process.execPath = '/nonexistent';
  });
  await burst(20).finally(() => {
    process.execPath = execPath;
  });
  expect(await batchSize).toBe(1);
  expect(await burst(3)).toEqual([1, 1, 1]);
});
