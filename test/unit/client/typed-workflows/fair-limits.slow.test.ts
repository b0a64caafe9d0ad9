// Under a target's limit, the names of workflows and sagas take turns (admission.ts PA5, fair-queue.ts).

import { expect, it } from 'vitest';
import { createWorkflow } from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { S, world } from './world.ts';

const URL = `${S}/pay`;

async function limited(kind: 'workflow' | 'saga', names: readonly string[]) {
  const at = await world();
  const { cluster } = at;
  await operatorOf(at).limit({ callsPerSecond: 10 });
  const workflows = names.map((name) =>
    createWorkflow({ name, run: (flow) => flow.call('pay', { url: URL, compensate: false }) }),
  );
  const worker = at.deploy(...workflows);
  const start = (name: string, gid: string) =>
    cluster.run<unknown>(
      kind === 'saga'
        ? cluster.client.saga({ gid, name }).add({ action: URL, compensate: '' }).submit()
        : worker.start(workflows[names.indexOf(name)]!, undefined, { gid }),
    );
  const calls = () => cluster.calls.filter(({ url }) => url === URL);
  return { at, cluster, start, calls };
}

it.each(['workflow', 'saga'] as const)(
  'a checkout does not wait behind a batch: %s',
  async (kind) => {
    const { cluster, start, calls } = await limited(kind, ['batch', 'checkout']);
    const batch = Array.from({ length: 60 }, (_, one) => `batch-${one}`);
    for (const gid of batch) await start('batch', gid);
    await cluster.skip('1s');
    const before = calls().length;
    expect(before).toBeLessThan(30);
    await start('checkout', 'checkout');
    for (const gid of ['checkout', ...batch])
      expect(await cluster.ended(gid, { within: '10m' })).toMatchObject({ status: 'succeed' });
    const gids = calls().map(({ gid }) => gid);
    expect(gids.indexOf('checkout') - before).toBeLessThan(6);
    expect(gids).toHaveLength(61);
  },
);

it.each(['workflow', 'saga'] as const)(
  'more names than there are queues keep the limit busy: %s',
  async (kind) => {
    const names = Array.from({ length: 80 }, (_, one) => `name-${one}`);
    const { cluster, start, calls } = await limited(kind, names);
    for (const name of names) await start(name, name);
    for (const name of names)
      expect(await cluster.ended(name, { within: '10m' })).toMatchObject({ status: 'succeed' });
    const order = calls().map(({ gid }) => names.indexOf(gid));
    expect(order).toHaveLength(80);
    // A workflow without a queue would poll, and lose its place.
    for (const [place, started] of order.entries()) expect(place - started).toBeLessThan(8);
  },
);

it('PL3: a program that is down blocks the others once, and not once for each name', async () => {
  const names = Array.from({ length: 10 }, (_, one) => `name-${one}`);
  const { at, cluster, start, calls } = await limited('workflow', names);
  await operatorOf(at).limit({ callsPerSecond: 0.1 });
  for (const name of names) for (const copy of [1, 2]) await start(name, `${name}-${copy}`);
  await cluster.skip('5s');
  at.crash();
  const other = createWorkflow({
    name: 'other',
    run: (flow) => flow.call('pay', { url: URL, compensate: false }),
  });
  const options = { callback: 'http://other/', workflows: [other], verifyCallback: false };
  const worker = cluster.newClient().worker(options);
  cluster.serve('http://other', async ({ url }) => {
    const response = await worker.serveCallback(url);
    return new Response(response.body, response);
  });
  await operatorOf(at).limit({ callsPerSecond: null, concurrency: 1 });
  await cluster.run(worker.start(other, undefined, { gid: 'other' }));
  // Small skips keep the engine's timers punctual.
  for (let tick = 0; tick < 50; tick += 1) await cluster.skip(100);
  expect(calls().map(({ gid }) => gid)).toContain('other');
});
