// What the leader counts against a worker. A claim that stays too long keeps other workflows out.

import { expect, it } from 'vitest';
import { audienceOf } from '../../../../src/engine/queues/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { QueueLeader } from './leader.ts';

const LEASE_MS = 15_000;

const claimsOf = (node: QueueLeader) =>
  node.scheduler.dispatcher.queues.get('shop')?.workers.values().next().value?.load.claims;

/** Lets time pass, while the worker stays known but takes nothing. */
async function stayFull(node: QueueLeader, durationMs: number): Promise<void> {
  for (let ms = 0; ms < durationMs; ms += 500) {
    node.poll({ room: 0 });
    await node.clock.advance(500);
  }
}

it('a reservation that a pause leaves unused counts no longer', async () => {
  const node = new QueueLeader();
  node.changeTarget('queue:shop', { kind: 'pause', forMs: null });
  node.poll();
  node.start('g');
  await node.clock.advance(100);
  expect(claimsOf(node)?.size).toBe(0);
});

it('a lost run counts no longer while its workflow backs off', async () => {
  const node = new QueueLeader();
  node.start('g');
  for (let losses = 0; losses < 2; losses += 1) {
    expect(await node.take()).toEqual(['g']);
    node.run('g', false);
    expect(claimsOf(node)?.size).toBe(1);
    await stayFull(node, LEASE_MS + 500);
    expect(claimsOf(node)?.size).toBe(0);
  }
  expect(await node.take()).toEqual([]);
});

it('QU7: an offer that comes before the news of the rejection leaves that worker out', async () => {
  const node = new QueueLeader();
  node.start('g');
  expect(await node.take()).toEqual(['g']);
  node.run('g', false);
  node.poll();
  const audience = audienceOf('shop', { kind: 'workflow', name: 'order' }, 'g');
  expect(node.scheduler.dispatcher.offer('g', audience, 0)).toBe('heldBack');
});

it('LN4: the rest of a step that ran beside another does not count as its duration', async () => {
  const node = new QueueLeader();
  node.start('g');
  await node.take();
  let seq = 0;
  const send = (...events: WorkflowEvent[]): void =>
    node.checkpoint('g', { run: 'r', seq: seq++, events });
  const names = ['item-1', 'item-2'];
  send();
  send(...names.map((name) => ({ type: 'step', name, url: '', fingerprint: 'code:1' }) as const));
  const line = claimsOf(node)?.get('g')?.step?.place.line;
  await node.clock.advance(1_000);
  for (const name of names.toReversed()) {
    send({ type: 'result', name, status: 'succeed', data: '' });
    await node.clock.advance(5);
  }
  expect(line?.baseMs).toBe(1_000);
});
