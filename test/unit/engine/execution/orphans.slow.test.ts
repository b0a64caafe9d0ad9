// A force stop reaches a large family in commands of bounded size.

import { expect, it, onTestFinished, vi } from 'vitest';
import { CLUSTER_ACTOR, type OperationRequest } from '../../../../src/engine/commands/index.ts';
import { isHeld, ORPHAN_QUEUE, TransactionTable } from '../../../../src/engine/execution/index.ts';
import { planRepair } from '../../../../src/engine/repairs/index.ts';
import { definitionKey } from '../../../../src/engine/state/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DEFAULTS, Replica, START_MS } from '../machine/fixtures.ts';
import { restore } from '../machine/keyed-fixtures.ts';
import { Cluster } from '../replica/simulated-cluster.ts';

const MIB = 2 ** 20;
const STOP = { kind: 'forceStop', gid: 'root', by: 'ada', reason: '' } as const;
const stopChild = (gid: string) =>
  ({
    kind: 'directive',
    name: 'repairTransaction',
    input: JSON.stringify({ gid, action: 'force-stop', rollBackParent: true }),
    actor: CLUSTER_ACTOR,
    reason: '',
  }) as const;
const gidsOf = (count: number) => Array.from({ length: count }, (_, at) => `item-${at}`);

const childEvent = (gid: string) =>
  ({
    type: 'child',
    name: gid,
    fingerprint: '',
    start: { gid, queryPrepared: undefined, customData: undefined, options: {} },
  }) as const;

const runOf = (gid: string, events: WorkflowEvent[]): OperationRequest[] =>
  [[], events].map((some, seq) => ({
    kind: 'changeWorkflow',
    gid,
    change: { checkpoint: { run: 'r', seq, known: 999, events: some } },
  }));

/** root → slice → the items, which have returned 1 MiB each, and a last child that is running. */
function family(items: readonly string[]): OperationRequest[] {
  const transaction = bareInput('root', { type: 'workflow', queryPrepared: 'http://app/' });
  const events = [childEvent('slice')];
  return [
    { kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events },
    ...runOf('slice', [...items, 'running'].map(childEvent)),
    ...items.flatMap((gid) => runOf(gid, [{ type: 'complete', result: 'A'.repeat(MIB) }])),
  ];
}

function scene(items: readonly string[]) {
  const node = new Replica();
  for (const request of family(items)) expect(node.operate(request).kind).toBe('success');
  const admin = (name: string, input: unknown) =>
    node.operate({
      kind: 'directive',
      name,
      input: JSON.stringify(input),
      actor: CLUSTER_ACTOR,
      reason: '',
    });
  const bounded = (command: () => unknown) => {
    const before = node.state.bytesPut;
    command();
    expect(node.state.bytesPut - before).toBeLessThan(4 * MIB);
  };
  const drain = () => {
    for (let left = items.length; left > 0; left -= 1)
      bounded(() => admin('propagateForceStops', 'mark'));
    expect(ORPHAN_QUEUE.newest(node.state)).toBeUndefined();
  };
  const isOrphan = (gid: string) => node.get(gid).state.lineage?.isOrphan === true;
  return { node, admin, bounded, drain, isOrphan };
}

it.each(['an ancestor', 'forceStop', 'a repair'])(
  'CB1, P8: a stop through %s marks running children at once, and the others in batches',
  (way) => {
    const items = gidsOf(8);
    const { node, admin, bounded, drain, isOrphan } = scene(items);
    bounded(() => {
      if (way === 'a repair')
        admin('repairTransaction', { gid: 'slice', action: 'force-stop', rollBackParent: true });
      else node.operate(STOP);
      if (way === 'forceStop') node.operate({ ...STOP, gid: 'slice' });
      node.advance('slice', 'prepared', []);
    });
    expect(node.get('slice').state.status).toBe('failed');
    expect(isOrphan('running')).toBe(true);
    // The stored form, which later releases must read.
    expect(ORPHAN_QUEUE.newest(node.state)).toEqual({
      parent: 'slice',
      stoppedMs: START_MS,
      children: items.slice(2),
    });
    drain();
    expect(items.filter(isOrphan)).toEqual(items);
  },
);

it('a damaged child does not keep the stop from its siblings', () => {
  const { node, drain, isOrphan } = scene(gidsOf(5));
  node.state.delete(definitionKey('item-3'));
  node.operate(stopChild('slice'));
  drain();
  expect(isOrphan('item-4')).toBe(true);
});

it.each([
  ['an earlier family with the same gids', { parent: 'slice', stoppedMs: START_MS - 1 }],
  ['another parent', { parent: 'other', stoppedMs: START_MS }],
])('the stop of %s orphans nobody', (_what, stop) => {
  const { node, drain, isOrphan } = scene(gidsOf(1));
  ORPHAN_QUEUE.append(node.state, () => ({ ...stop, children: ['running'] }));
  drain();
  expect(isOrphan('running')).toBe(false);
});

it('CB1: holding restored transactions counts the results of children', () => {
  const gids = gidsOf(5);
  const { node, admin } = scene(gids);
  restore(node.state, node.nowMs, () => admin('holdInherited', { gids }));
  expect(gids.filter((gid) => isHeld(node.get(gid)))).toEqual(gids.slice(0, 2));
});

it('P4: the next leader passes on a stop that the last one has only queued, past a child that throws', async () => {
  const items = gidsOf(6);
  const cluster = await new Cluster(3, 1_000, { segmentBytes: 4 * MIB }).start();
  for (const request of [...family(items), stopChild('slice')]) {
    const outcome = await cluster.settled(cluster.replica(0).coordinator.execute(request, 9_000));
    expect(outcome).toMatchObject({ result: { kind: 'success' } });
  }
  expect(ORPHAN_QUEUE.newest(cluster.replica(0).admin.state)?.children).toHaveLength(4);
  const faulty = vi.spyOn(TransactionTable.prototype, 'loadIfIntact').mockImplementation(function (
    this: TransactionTable,
    gid,
  ) {
    if (gid === 'item-2') throw new Error('a deliberate fault');
    return this.load(gid);
  });
  onTestFinished(() => faulty.mockRestore());
  cluster.hosts[0].kill(false);
  await cluster.pass(10_000);
  for (const gid of items)
    expect(await cluster.statusOf(1, gid)).toBe(gid === 'item-2' ? 'prepared' : 'succeed');
  faulty.mockRestore();
  await cluster.pass(3_000);
  for (const gid of items) expect(await cluster.statusOf(1, gid)).toBe('succeed');
  expect(await cluster.statusOf(1, 'running')).toBe('failed');
});

it('a child that has ended before its batch is not rewritten', () => {
  const { node, drain } = scene(gidsOf(1));
  const pending = { parent: 'slice', stoppedMs: START_MS, children: ['running'] };
  ORPHAN_QUEUE.append(node.state, () => pending);
  node.operate(stopChild('running'));
  const ended = node.get('running').state;
  expect(ended.status).toBe('failed');
  drain();
  expect(node.get('running').state).toEqual(ended);
});

it.each([
  ['root', 'Its running children are force-stopped'],
  ['running', 'this can roll back its parent slice'],
])('the preview of the force stop of %s names its effect on the family', (gid, effect) => {
  const { node } = scene([]);
  const context = { state: node.state, timeMs: node.nowMs, by: 'ada', reason: '' };
  const plan = planRepair(node.get(gid), { action: 'force-stop' }, context);
  const summary = plan.kind === 'planned' ? plan.summary : plan.message;
  expect(summary).toContain(effect);
  expect(summary).not.toContain('nothing is undone');
});

it("GU4: dtm's forceStop has no preview, so it refuses a child whose parent is running", () => {
  const { node } = scene([]);
  expect(JSON.stringify(node.operate({ ...STOP, gid: 'running' }))).toContain('--roll-back-parent');
  expect(node.get('running').state.status).toBe('prepared');
});

it.each([
  ['is rolling back', { kind: 'abort', gid: 'root', type: '', rollbackReason: '' }, 'aborting'],
  ['was stopped', STOP, 'prepared'],
] as const)(
  'PV5: no pivot begins while an ancestor %s, and has not told it',
  (_how, end, status) => {
    const { node } = scene([]);
    node.operate(end);
    const provider = { isPivot: true } as const;
    for (const request of runOf('running', [
      { type: 'step', name: 'pay', url: 'http://bank/', fingerprint: '', provider },
    ]))
      node.operate(request);
    expect(node.get('running').state).toMatchObject({ status, branches: { length: 1 } });
  },
);

it("a descendant's own failure begins no rollback while a force stop is on its way to it", () => {
  const { node } = scene(gidsOf(1));
  node.operate(STOP);
  const events = [{ type: 'fail', reason: 'failed: no seats' }] as const;
  const checkpoint = { run: 'r', seq: 2, known: 999, events };
  node.operate({ kind: 'changeWorkflow', gid: 'slice', change: { checkpoint } });
  for (const gid of ['slice', 'item-0']) node.advance(gid, 'prepared', []);
  expect([node.get('slice').state.forced?.by, node.get('item-0').state.status]).toEqual([
    'its parent root',
    'succeed',
  ]);
});
