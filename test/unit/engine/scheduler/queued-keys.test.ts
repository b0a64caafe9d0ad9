// Only a call that has left its target's queue is in doubt after a change of leader (calls.ts CL5).

import { expect, it } from 'vitest';
import { NODE_DEFAULTS } from '../../../support/scheduler-node.ts';
import { DAY_MS } from '../machine/fixtures.ts';
import { KEYED, keyedInput } from '../machine/keyed-fixtures.ts';
import { PAUSE, RESUME } from '../targets/leader.ts';
import { KeyedLeader } from './keyed-leader.ts';

const TARGET = 'http://s0:80';
const ONE = keyedInput([KEYED]);
const isInDoubt = (node: KeyedLeader, gid = 'g') =>
  node.committedNow(gid)!.state.branches[1].key.sinceMs !== undefined;
const slotsInUse = (node: KeyedLeader) =>
  node.scheduler.throttle.queues
    .get(TARGET)!
    .routes.all.reduce((sum, one) => sum + one.inflight, 0);

function submit(node: KeyedLeader, transaction = ONE) {
  node.applyNow(node.request({ kind: 'submit', transaction, defaults: NODE_DEFAULTS }));
}

async function awaitingIntent(transaction = ONE) {
  const node = new KeyedLeader({ commitMs: 50, config: { callsPerTransactionMax: 8 } });
  submit(node, transaction);
  await node.clock.advance(10);
  return node;
}

it.each([
  ['an abort makes no call', 0, true, ['failed', []]],
  ['its key does not age', 2 * DAY_MS, false, ['succeed', ['action 01']]],
])('CL5: behind a pause and across a failover, %s', async (_, outageMs, aborts, expected) => {
  const node = new KeyedLeader();
  node.changeTarget(TARGET, PAUSE);
  await node.start(ONE);
  await node.outage(outageMs, () => {
    if (aborts) node.repair({ action: 'abort' });
    node.changeTarget(TARGET, RESUME);
  });
  await node.clock.advance(15_000);
  expect([await node.status(), node.lines]).toEqual(expected);
});

it.each([{ concurrency: 2 }, { callsPerSecond: 1 }])(
  'CL5: under the limit %o, only the calls that were sent are in doubt',
  async (limits) => {
    const node = new KeyedLeader();
    node.plans = { 'action 01': { kind: 'success', afterMs: 1_000 } };
    node.changeTarget(TARGET, { kind: 'limits', limits });
    const gids = Array.from({ length: 10 }, (_, at) => `g${at}`);
    for (const gid of gids) submit(node, { ...ONE, gid });
    await node.clock.advance(1_500);
    const sent = node.caller.written.map(({ call }) => call.gid);
    expect(sent.length).toBeLessThanOrEqual(4);
    expect(gids.filter((gid) => isInDoubt(node, gid))).toEqual(sent);
    await node.clock.advance(11_000);
    expect([node.lines.length, slotsInUse(node)]).toEqual([10, 0]);
  },
);

it.each<[string, (node: KeyedLeader) => unknown]>([
  ['a pause', (node) => node.changeTarget(TARGET, PAUSE)],
  ['the loss of the lease', (node) => (node.lease = false)],
  [
    'a refused connection',
    (node) =>
      (node.plans = {
        'action 01': { kind: 'unreachable' },
      }),
  ],
  ['an abort', (node) => node.repair({ action: 'abort' })],
  ['a force stop', (node) => node.repair({ action: 'force-stop' })],
])(
  'CL5: %s during the commit of the intent leaves no doubt, and frees the slot',
  async (_, act) => {
    const node = await awaitingIntent();
    expect(slotsInUse(node)).toBe(1);
    act(node);
    await node.settle();
    expect([node.lines, isInDoubt(node), slotsInUse(node)]).toEqual([[], false, 0]);
  },
);

it("CL2: reserved slots count towards a transaction's share of a target", async () => {
  const steps = Array(12).fill({ action: 'http://s0/do', compensate: 'http://s0/undo' });
  const customData = '{"concurrent":true}';
  const node = await awaitingIntent(keyedInput(Array(12).fill(KEYED), { steps, customData }));
  expect(slotsInUse(node)).toBe(4);
  await node.clock.advance(2_000);
  expect([await node.status(), node.lines.length, slotsInUse(node)]).toEqual(['succeed', 12, 0]);
});

it.each([
  ['succeeded', 'succeed'],
  ['refused', 'failed'],
] as const)(
  'an operator can settle a queued call as %s, and it is never sent',
  async (outcome, status) => {
    const node = new KeyedLeader();
    node.changeTarget(TARGET, PAUSE);
    await node.start(ONE);
    node.repair({ action: 'resolve-branch', branchId: '01', op: 'action', outcome });
    node.changeTarget(TARGET, RESUME);
    await node.settle();
    expect([await node.status(), node.lines]).toEqual([status, []]);
  },
);

it('CL4: a call whose URL is edited during the commit of the intent obeys the pause of its new target', async () => {
  const other = 'http://other:80';
  const node = new KeyedLeader({ commitMs: 50 });
  node.changeTarget(other, PAUSE);
  submit(node);
  await node.clock.advance(10);
  expect(slotsInUse(node)).toBe(1);
  node.repair({ action: 'edit-branch', branchId: '01', op: 'action', url: 'http://other/do' });
  await node.settle();
  expect([node.lines, isInDoubt(node), slotsInUse(node)]).toEqual([[], false, 0]);
  node.changeTarget(other, RESUME);
  await node.clock.advance(15_000);
  expect(node.caller.written.map(({ call }) => call.url)).toEqual(['http://other/do']);
});
