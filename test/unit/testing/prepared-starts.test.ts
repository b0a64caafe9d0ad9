// The test kit serves the route of a start on commit, and its check-back runs in virtual time.

import { expect, it, onTestFinished } from 'vitest';
import { MemoryCluster } from '../../../src/testing/cluster.ts';
import { CLUSTER_URL } from '../../../src/testing/messages.ts';

it('a check-back that responds with 425 is repeated at the base interval, until it starts the saga', async () => {
  const askedMs: number[] = [];
  const checkBack = (): Response =>
    new Response('', { status: askedMs.push(cluster.now().getTime()) < 6 ? 425 : 200 });
  const cluster = new MemoryCluster({
    services: { 'http://shop/check': checkBack, 'http://pay': () => new Response('') },
  });
  onTestFinished(() => cluster.close());
  await cluster.ready();
  const steps = [{ action: 'http://pay/charge' }];
  const body = { gid: 'order', trans_type: 'saga', steps, payloads: ['{}'] };
  const message = { gid: 'order.1', query_prepared: 'http://shop/check' };
  const prepared = cluster.network.deliver({
    from: 'program',
    method: 'POST',
    url: new URL('/api/dtmsvr/prepareStart', CLUSTER_URL),
    headers: [],
    body: Buffer.from(JSON.stringify({ ...message, start: { route: 'submit', body } })),
  });
  await cluster.skip('2m');
  expect((await prepared).status).toBe(200);
  expect((await cluster.ended('order')).status).toBe('succeed');
  const gapsMs = askedMs.slice(1).map((atMs, at) => atMs - askedMs[at]!);
  expect(gapsMs.map((gapMs) => gapMs < 12_000)).toEqual(Array(5).fill(true));
  expect(cluster.calls.filter(({ url }) => url === 'http://pay/charge')).toHaveLength(1);
});
