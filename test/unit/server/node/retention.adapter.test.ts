// The retention of a new cluster whose operator has set none, with a real node that skips time.

import { expect, it, vi } from 'vitest';
import { createWorkflow } from '../../../../src/client/index.ts';
import { startDevNode, startWorker } from './dev-node.ts';

const DAY_MS = 86_400_000;

async function nodeWithWorkflow() {
  const flags = { 'retention.finishedMs': '0', 'retention.purgeIntervalMs': '100' };
  const { client, ask } = await startDevNode(true, flags);
  const empty = createWorkflow({ name: 'empty', run: () => Promise.resolve() });
  const worker = await startWorker(client, [empty]);
  const isKept = async (gid: string) => (await ask(`/v1/transactions/${gid}`)).status === 200;
  return {
    isKept,
    run: async (gid: string) => (await worker.start(empty, undefined, { gid })).result(),
    skip: (days: number) => ask('/v1/dev/time', { skipMs: days * DAY_MS }),
    retention: async () => (await ask('/v1/overview')).body['retention'] as { oldestMs: number },
    untilDeleted: (gid: string) =>
      vi.waitUntil(async () => !(await isKept(gid)), { timeout: 20_000 }),
  };
}

it('keeps a transaction for 30 days, and shows how far back the history reaches', async () => {
  const node = await nodeWithWorkflow();
  await node.run('first');
  const { oldestMs, ...limits } = await node.retention();
  expect(limits).toEqual({ minMs: DAY_MS, maxMs: 30 * DAY_MS });
  await node.skip(2);
  await node.run('second');
  await node.skip(29);
  await node.untilDeleted('first');
  expect(await node.isKept('second')).toBe(true);
  expect(Math.round(((await node.retention()).oldestMs - oldestMs) / DAY_MS)).toBe(2);
}, 30_000);

it('XR1: keeps only a day on a node without memory to spare', async () => {
  const memory = vi.spyOn(process, 'constrainedMemory').mockReturnValue(1);
  const node = await nodeWithWorkflow().finally(() => memory.mockRestore());
  await node.run('first');
  await node.skip(0.75);
  await node.run('second');
  await node.skip(0.5);
  await node.untilDeleted('first');
  expect(await node.isKept('second')).toBe(true);
}, 30_000);
