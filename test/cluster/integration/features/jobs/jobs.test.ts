// Jobs over /v1, on three whole nodes.

import { describe, expect, it } from 'vitest';
import {
  callsOf,
  cluster,
  node,
  startRepairCluster,
  statusOf,
  stick,
} from '../../lib/repair-cluster.ts';

startRepairCluster();

describe('a job', () => {
  it('leaves alone a transaction that its dry run has not counted', async () => {
    await stick('swap-', ['swap-1', 'swap-2']);
    const order = { action: 'abort', gidPrefix: 'swap-', errorKind: 'ongoing' } as const;
    const { planHash, count } = await node.v1('POST /v1/jobs', { ...order, dryRun: true });
    expect(count).toBe(2);
    await node.v1('POST /v1/transactions/{gid}/force-stop', { gid: 'swap-2' });
    await stick('swap-3');
    const other = cluster.nodes.find((one) => one !== node)!;
    await expect(other.v1('POST /v1/jobs', { ...order, planHash })).rejects.toThrow(
      'other transactions match',
    );
    await node.v1('POST /v1/jobs', { ...order, planHash, id: 'swap', countMax: 2 });
    await expect
      .poll(() => node.v1('GET /v1/jobs/{id}', { id: 'swap' }))
      .toMatchObject({ status: 'done', done: 1, failed: 1 });
    expect(await statusOf('swap-3')).toBe('submitted');
    await node.v1('POST /v1/transactions/{gid}/force-stop', { gid: 'swap-3' });
  });

  it('needs a filter and a true count, and lists what it could not do', async () => {
    await stick('sent', ['sent1', 'sent2', 'sent3'], { trans_type: 'msg' });
    const id = 'back';
    const order = { action: 'abort', gidPrefix: 'sent', id } as const;
    await expect(node.v1('POST /v1/jobs', { action: 'abort' })).rejects.toMatchObject({
      status: 400,
    });
    await expect(node.v1('POST /v1/jobs', { ...order, countMax: 2 })).rejects.toMatchObject({
      status: 422,
    });
    expect((await node.v1('POST /v1/jobs', order)).summary).toContain(
      'For 3 that is not possible.',
    );
    await expect
      .poll(() => node.v1('GET /v1/jobs/{id}', { id }))
      .toMatchObject({ status: 'done', done: 0, failed: 3 });
    const first = await node.v1('GET /v1/jobs/{id}/failures', { id, limit: 2 });
    const rest = await node.v1('GET /v1/jobs/{id}/failures', { id, from: first.next! });
    expect([...first.failures, ...rest.failures].map(({ gid }) => gid).sort()).toEqual([
      'sent1',
      'sent2',
      'sent3',
    ]);
    expect(rest.next).toBeNull();
  });

  it('can be stopped, and touches each transaction once although its leader goes', async () => {
    const gids = Array.from({ length: 60 }, (_, at) => `many${at}`);
    await stick('many', gids);
    const order = { action: 'retry', gidPrefix: 'many', countMax: 60 } as const;
    expect(
      (await node.v1('POST /v1/jobs', { ...order, id: 'slow', ratePerSecond: 1 })).samples,
    ).toHaveLength(10);
    const { job: stopped } = await node.v1('POST /v1/jobs/{id}/stop', {
      id: 'slow',
      reason: 'too slow',
    });
    expect(stopped).toMatchObject({ status: 'stopped', stopped: { reason: 'too slow' } });
    const leader = await cluster.leader();
    const follower = cluster.nodes.find((one) => one !== leader)!;
    const id = 'fast';
    const start = () => follower.v1('POST /v1/jobs', { ...order, id, ratePerSecond: 30 });
    const { index } = await start();
    await expect
      .poll(async () => (await follower.v1('GET /v1/jobs/{id}', { id })).done)
      .toBeGreaterThan(0);
    await leader.node.stop();
    await expect.poll(start).toMatchObject({ index, job: { status: 'done', total: 60, done: 60 } });
    for (const gid of gids) {
      const { repairs } = await follower.v1('GET /v1/transactions/{gid}/repairs', { gid });
      expect(repairs.filter(({ jobId }) => jobId === id)).toHaveLength(1);
    }
    await expect.poll(() => gids.filter((gid) => callsOf(gid).length < 3)).toEqual([]);
    expect((await follower.v1('GET /v1/jobs')).jobs[1]).toEqual(stopped);
    const { records } = await follower.v1('GET /v1/audit', { action: 'job.', limit: 4 });
    expect(records.map(({ action, subject }) => `${action} ${subject}`)).toEqual([
      'job.end fast',
      'job.start fast',
      'job.stop slow',
      'job.start slow',
    ]);
  });
});
