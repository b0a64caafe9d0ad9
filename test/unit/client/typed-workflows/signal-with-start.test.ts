// Signal-with-start: a sender that is told "accepted" has its signal delivered or reported.

import { expect, it } from 'vitest';
import { z } from 'zod';
import {
  AlreadyEndedError,
  createWorkflow,
  GidTakenError,
  KeyHeldError,
  RefusedError,
  repeatable,
  type SignalWithStartOptions,
  WorkflowNotFoundError,
} from '../../../../src/client/index.ts';
import { undoable, workflowOf, world } from './world.ts';

const cart = createWorkflow({
  name: 'cart',
  input: z.string(),
  signals: { add: repeatable(z.string()) },
  async run(flow, owner) {
    const items: string[] = [];
    for (;;) {
      const item = await flow.waitFor('add', { timeout: '1h' });
      if (item === undefined) break;
      items.push(item);
    }
    items.push(...(await flow.closeSignal('add')));
    await flow.sleep('pack', '1h');
    return `${owner}: ${items.join(' ')}`;
  },
});
const holder = workflowOf((flow) => flow.waitFor('go'));

async function shop() {
  const at = await world();
  const worker = at.deploy(cart, holder);
  const add = (item: string, options: Partial<SignalWithStartOptions> = {}, owner = 'ann') =>
    at.cluster.run(worker.signalWithStart(cart, owner, 'add', item, { gid: 'g', ...options }));
  return { ...at, worker, add, handle: at.cluster.client.workflow(cart, 'g') };
}

it('SW2: starts once, keeps the first input, and counts each id once', async () => {
  const at = await shop();
  const remote = { gid: 'g', callback: 'http://program/assent', id: '1' };
  const first = () => at.cluster.client.signalWithStart(cart, 'ann', 'add', 'lamp', remote);
  await at.cluster.run(Promise.all([first(), first()]));
  await at.cluster.crashLeader();
  await at.add('desk', {}, 'bob');
  await at.cluster.skip('10m');
  await at.add('lamp', { id: '1' });
  await expect(at.add('sofa', { id: '1' })).rejects.toThrow('with this id and other data');
  const handle = await at.add('chair');
  expect(await at.cluster.run(handle.result())).toBe('ann: lamp desk chair');
});

it('SW2: is refused once the signal is closed, after the end, and for a remembered gid', async () => {
  const at = await shop();
  await at.add('lamp', { id: '1' });
  await at.cluster.skip('90m');
  await expect(at.add('desk')).rejects.toThrow('has closed the signal add');
  await at.cluster.ended('g');
  await expect(at.add('desk')).rejects.toThrow(RefusedError);
  await at.add('lamp', { id: '1' });
  expect(await at.cluster.run(at.handle.result())).toBe('ann: lamp');
  await at.cluster.skip('30d');
  await expect(at.add('desk')).rejects.toThrow(AlreadyEndedError);
});

it('keeps the signals of a queued workflow, and reports them if it is cancelled', async () => {
  const at = await shop();
  const concurrencyKey = 'k';
  const first = await at.cluster.run(at.worker.start(holder, undefined, { concurrencyKey }));
  for (const gid of 'ghg') await at.add(`for-${gid}`, { gid, concurrencyKey });
  const refused = at.add('x', { gid: 'i', concurrencyKey, onConflict: 'refuse' });
  await expect(refused).rejects.toThrow(KeyHeldError);
  await expect(at.add('x', { concurrencyKey: 'other' })).rejects.toThrow('concurrency_key');
  const cancelled = at.cluster.client.workflow(cart, 'h');
  await at.cluster.run(cancelled.cancel());
  await at.cluster.skip('10h');
  expect(await at.cluster.run(at.handle.status())).toMatchObject({ activity: 'queued' });
  await at.cluster.run(first.signal('go', null));
  expect(await at.cluster.run(at.handle.result())).toBe('ann: for-g for-g');
  const { untakenSignals } = await at.cluster.run(cancelled.status());
  expect(untakenSignals).toEqual([{ name: 'add', count: 1, rejected: 0 }]);
});

it('signals no other workflow and no saga', async () => {
  const at = await shop();
  await at.cluster.run(at.worker.start(holder, undefined, { gid: 'g' }));
  const { url: action, compensate } = undoable('pay');
  await at.cluster.run(
    at.cluster.client.saga({ gid: 's' }).add({ action, compensate: compensate.url }).submit(),
  );
  for (const gid of 'gs') await expect(at.add('lamp', { gid })).rejects.toThrow(GidTakenError);
});

it('SW1: starts nothing with an invalid signal or input', async () => {
  const at = await shop();
  await expect(at.add(7 as never)).rejects.toThrow('the signal add is invalid');
  await expect(at.add('lamp', {}, 7 as never)).rejects.toThrow('the input of workflow cart');
  await expect(at.add('x'.repeat(70_000))).rejects.toThrow('65536');
  await expect(at.add('lamp', { gid: undefined as never })).rejects.toThrow('gid');
  await expect(at.cluster.run(at.handle.status())).rejects.toThrow(WorkflowNotFoundError);
});
