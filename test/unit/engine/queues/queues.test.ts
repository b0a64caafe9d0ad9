// The API of queues on a node that leads: credentials, lost connections and a shutdown.

import { expect, it } from 'vitest';
import type { Actor } from '../../../../src/engine/commands/index.ts';
import { PeerRpc } from '../../../../src/engine/operations/index.ts';
import { type Poll, Queues } from '../../../../src/engine/queues/index.ts';
import { QueueLeader } from './leader.ts';

const APP: Actor = { method: 'anonymous', name: 'app', roles: [], address: '' };
const POLL: Poll = {
  queue: 'shop',
  worker: 'w',
  label: '',
  seq: 1,
  workflows: ['order'],
  barriers: [],
  room: 1,
  isLeaving: false,
};

function queuesOf({ clock, admin, scheduler }: QueueLeader, isQuarantined = false): Queues {
  const raft = { leadership: () => ({ leaderId: 1 }) } as never;
  return new Queues({
    clock,
    nowMs: () => clock.nowMs,
    aheadOfWallMs: () => 0,
    isQuarantined: () => isQuarantined,
    admin,
    raft,
    rpc: new PeerRpc({ nodeId: 1 } as never),
    dispatcher: scheduler.dispatcher,
    throttle: scheduler.throttle,
  });
}

it('the leader refuses a revoked token that the first node has accepted', async () => {
  const queues = queuesOf(new QueueLeader());
  const revoked: Actor = { ...APP, method: 'token', roles: ['service'], secretHash: 'gone' };
  const refusal = { code: 'UNAUTHENTICATED' };
  expect(await queues.poll({ ...POLL, room: 0 }, revoked, () => false)).toMatchObject(refusal);
  expect(await queues.answer('shop', [], revoked)).toMatchObject(refusal);
});

it('a poll that is open when its credentials expire gets no work, which another worker takes', async () => {
  const node = new QueueLeader();
  let isValid = true;
  const open = node.poll({}, { name: 'old', isAuthorized: () => isValid });
  isValid = false;
  node.start('g');
  await node.clock.advance(20);
  expect(open.work).toEqual([]);
  expect(await node.take({ worker: 'b' })).toEqual(['g']);
});

it('a poll in a quarantine says so', async () => {
  const queues = queuesOf(new QueueLeader(), true);
  expect(await queues.poll(POLL, APP, () => false)).toMatchObject({ code: 'QUARANTINED' });
});

it('the work of a poll whose connection has died reaches another worker within a second', async () => {
  const node = new QueueLeader();
  let isGone = false;
  const dead = queuesOf(node).poll(POLL, APP, () => isGone);
  isGone = true;
  node.start('g');
  await node.clock.advance(20);
  expect(await dead).toMatchObject({ work: [{ gid: 'g' }] });
  const live = node.poll({ worker: 'live' });
  await node.clock.advance(900);
  expect(live.work).toMatchObject([{ gid: 'g' }]);
});

it('so does its check-back, which counts no attempt and decides nothing', async () => {
  const node = new QueueLeader();
  node.prepare('m', 'db');
  await node.clock.advance(36_000);
  let isGone = false;
  const dead = queuesOf(node).poll({ ...POLL, barriers: ['db'], room: 100 }, APP, () => isGone);
  isGone = true;
  await node.clock.advance(20);
  expect(await dead).toMatchObject({ work: [{ gid: 'm' }] });
  const before = node.committedNow('m');
  const live = node.poll({ worker: 'live', barriers: ['db'] });
  await node.clock.advance(900);
  expect(live.work).toMatchObject([{ gid: 'm', kind: 'checkBack' }]);
  expect([node.statusOf('m'), node.committedNow('m')]).toEqual(['prepared', before]);
});

it('a node that shuts down ends its open polls', async () => {
  const node = new QueueLeader();
  const queues = queuesOf(node);
  let outcome: unknown;
  void queues.poll(POLL, APP, () => false).then((ended) => (outcome = ended));
  queues.stop();
  await node.clock.advance(100);
  expect(outcome).toEqual({ kind: 'work', work: [] });
});
