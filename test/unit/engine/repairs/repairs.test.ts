// Repairs of one transaction, with the real machine and scheduler.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeRestorePoint, RESTORE_POINT_KEY } from '../../../../src/engine/state/index.ts';
import { decodeCommand, encodeCommand } from '../../../../src/engine/wire/index.ts';
import { NODE_DEFAULTS as defaults, saga } from '../../../support/scheduler-node.ts';
import { failingAt, OperatedNode } from './operated-node.ts';

const ABORT = { action: 'abort' } as const;
const EDIT = { action: 'edit-branch', branchId: '01', op: 'action' } as const;
const RESOLVE = { ...EDIT, action: 'resolve-branch' } as const;
const payloadsSent = (node: OperatedNode, id = '01') =>
  node.caller.written
    .filter(({ call }) => call.branchId === id)
    .map(({ call }) => `${call.op} ${Buffer.from(call.payload).toString()}`);

describe('an abort', () => {
  it('GU1: names and compensates every action that was sent, whenever it comes and whoever led before', async () => {
    const step = fc.record({ afterMs: fc.nat(12), after: fc.subarray([0, 1, 2, 3]) });
    const steps = fc.array(step, { minLength: 2, maxLength: 5 });
    const property = fc.asyncProperty(
      steps,
      fc.boolean(),
      fc.nat(30),
      fc.boolean(),
      async (plan, concurrent, atMs, changes) => {
        const node = new OperatedNode({ commitMs: 8 });
        node.caller.answer = ({ branchId }) => ({
          kind: 'success',
          afterMs: plan[Number(branchId) - 1]!.afterMs,
        });
        node.lead();
        const orders = plan.map(({ after }, at) => after.filter((before) => before < at));
        await node.submit(
          saga('g', plan.length, { customData: JSON.stringify({ concurrent, orders }) }),
        );
        await node.clock.advance(atMs);
        if (changes) node.leadAgain();
        fc.pre((await node.status()) === 'submitted');
        const { branchIds } = node.repair(ABORT).compensated;
        await node.clock.advance(500);
        const sent = (op: string) =>
          node.caller.written.flatMap(({ call }) => (call.op === op ? [call.branchId] : []));
        expect(await node.status()).toBe('failed');
        expect(branchIds).toEqual(expect.arrayContaining(sent('action')));
        expect(sent('compensate').sort()).toEqual(branchIds);
      },
    );
    await fc.assert(property, { numRuns: 40 });
  });

  it('leaves out steps that nobody can have reached, and warns of one that cannot be undone', async () => {
    const node = failingAt('http://s2/act');
    const steps = saga('g', 5).steps!.with(0, { action: 'http://s1/act', compensate: '' });
    await node.submit(saga('g', 5, { steps }));
    await node.clock.advance(50);
    expect(node.repair(ABORT)).toMatchObject({
      compensated: { branchIds: ['02', '03'] },
      warnings: ['What ran in branch 01 is NOT undone, because there is no URL for that.'],
    });
  });

  it('ends a prepared saga at once, but compensates all steps if it comes from a backup', () => {
    const node = new OperatedNode();
    for (const gid of ['g', 'old'])
      node.ask({ kind: 'prepare', transaction: saga(gid, 4), defaults });
    expect(node.repair(ABORT)).toMatchObject({ statusAfter: 'failed', compensated: { count: 0 } });
    node.state.put(
      RESTORE_POINT_KEY,
      encodeRestorePoint({
        clusterId: 'c',
        index: 9,
        timeMs: node.clock.nowMs,
        isQuarantined: true,
      }),
    );
    const report = node.repair(ABORT, 'old');
    expect(report).toMatchObject({ statusAfter: 'aborting', compensated: { count: 4 } });
    expect(report.summary).toContain('before the quarantine is released');
  });

  it.each(['tcc', 'xa', 'msg'] as const)('GU2: turns a %s round only before its submit', (type) => {
    const node = new OperatedNode();
    node.ask({ kind: 'prepare', transaction: saga('open', 1, { type }), defaults });
    node.ask({ kind: 'submit', transaction: saga('g', 1, { type }), defaults });
    expect(node.repair(ABORT, 'open').statusAfter).toBe(type === 'msg' ? 'failed' : 'aborting');
    expect(() => node.repair(ABORT)).toThrow('can only go forward');
  });
});

describe('a correction', () => {
  it.each([
    ['a small saga', 2, 5],
    ['a saga that becomes large by it', 2, 20_000],
    ['a saga in parts', 40, 300],
  ])(
    'RR1, RR2: reaches action and compensation of %s, whose submit can still be repeated',
    async (_, stepCount, length) => {
      const node = failingAt('http://s1/act');
      const transaction = saga('g', stepCount);
      await node.submit(transaction);
      await node.clock.advance(50);
      const text = 'x'.repeat(length);
      const edit = { ...EDIT, force: true, payloadBase64: btoa(text) };
      expect([node.repair(edit).changed, node.repair(edit).changed]).toEqual([true, false]);
      expect(node.ask({ kind: 'submit', transaction, defaults }).kind).toBe('success');
      await node.clock.advance(50);
      node.leadAgain();
      node.repair(ABORT);
      await node.clock.advance(100);
      expect(payloadsSent(node)).toEqual(['action {}', `action ${text}`, `compensate ${text}`]);
      expect(payloadsSent(node, '02')).toEqual(['compensate {}']);
    },
  );

  it('can make the payloads more than the parts of the rows hold, up to a limit', async () => {
    const node = new OperatedNode();
    await node.submit(saga('g', 127, { type: 'msg' }));
    for (let count = 1; count <= 32; count++)
      node.repair({ ...EDIT, force: true, payloadBase64: btoa(`${count}`) });
    expect(() => node.repair({ ...EDIT, url: 'http://b' })).toThrow('at most 32 times');
    node.lead();
    await node.clock.advance(2);
    expect(payloadsSent(node)).toEqual(['action 32']);
  });

  it('leaves the payload of the other subscribers of a topic alone', async () => {
    const node = new OperatedNode();
    for (const url of ['http://a', 'http://b'])
      node.ask({ kind: 'subscribe', topic: 't', url, remark: '' });
    await node.submit(
      saga('g', 1, { type: 'msg', steps: [{ action: 'topic://t', compensate: '' }] }),
    );
    node.repair({ ...EDIT, branchId: '01-02', force: true, payloadBase64: btoa('new') });
    node.lead();
    await node.clock.advance(50);
    expect([...payloadsSent(node, '01-01'), ...payloadsSent(node, '01-02')]).toEqual([
      'action {}',
      'action new',
    ]);
  });

  it('is taken back if the old call succeeds, so that the compensation undoes what was done', async () => {
    const node = failingAt('');
    node.caller.answer = () => ({ kind: 'success', afterMs: 100 });
    await node.submit(saga('g', 1));
    await node.clock.advance(10);
    node.repair({ ...EDIT, force: true, payloadBase64: btoa('new') });
    node.repair(ABORT);
    await node.clock.advance(400);
    expect(payloadsSent(node)).toEqual(['action {}', 'compensate {}']);
  });

  it.each([
    [
      'is tried as soon as a running call has failed',
      { afterMs: 100 },
      ['http://s1/act', 'http://new'],
    ],
    ['withdraws a call that waits in a queue', { queueMs: 100 }, ['http://new']],
  ])('%s', async (_, timing, urls) => {
    const node = failingAt('');
    node.caller.answer = () => ({ kind: 'unknown', ...timing });
    await node.submit(saga('g', 1));
    await node.clock.advance(10);
    node.repair({ ...EDIT, url: 'http://new' });
    await node.clock.advance(500);
    expect(node.caller.written.map(({ call }) => call.url)).toEqual(urls);
    // A former leader sends its results in this form.
    expect(decodeCommand(encodeCommand(node.advances.at(-1)!))).toMatchObject({
      results: [{ repairSeq: 1 }],
    });
  });

  it('is refused for a call that has ended, for another protocol, and to whoever may not see payloads', async () => {
    const node = failingAt('http://s2/act');
    await node.submit(saga('g', 2, { protocol: 'grpc' }));
    await node.clock.advance(50);
    expect(() => node.repair({ ...EDIT, url: 'http://b' })).toThrow('has ended');
    expect(() => node.repair({ ...EDIT, branchId: '02', url: 'b:1/a.B/C' })).toThrow(
      'called by http',
    );
    node.actor = { ...node.actor, roles: ['operator'] };
    expect(() => node.repair({ ...EDIT, branchId: '02', url: 'http://b' })).toThrow('admin');
  });
});

it('RR3: only a call whose turn has come can be marked as done', async () => {
  const node = failingAt('http://s1/act');
  await node.submit(saga('g', 2));
  await node.clock.advance(50);
  expect(() => node.repair({ ...RESOLVE, branchId: '02' })).toThrow('does not wait');
  expect(() => node.repair({ ...RESOLVE, op: 'compensate' })).toThrow('does not wait');
  node.repair(RESOLVE);
  await node.clock.advance(50);
  expect([...node.caller.sequence, await node.status()]).toEqual([
    'action 01',
    'action 02',
    'succeed',
  ]);
});

it('a forced stop names the calls that are on their way as not undone', async () => {
  const node = failingAt('');
  await node.submit(saga('g', 4));
  expect(node.repair({ action: 'force-stop' }).notUndone.branchIds).toEqual(['01', '02']);
});

it.each(['abort', 'force-stop'] as const)(
  'a client cannot prevent the %s of its TCC by long branch ids',
  (action) => {
    const node = new OperatedNode();
    node.ask({ kind: 'prepare', transaction: saga('g', 0, { type: 'tcc' }), defaults });
    for (let at = 0; at < 20; at++) {
      node.ask({
        kind: 'registerBranch',
        gid: 'g',
        branchId: String(at).padEnd(1024, '\x01'),
        payload: new Uint8Array(),
        registration: { kind: 'tcc', confirm: 'http://a', cancel: at < 10 ? 'http://a' : '' },
      });
    }
    const { compensated, notUndone } = node.repair({ action });
    expect(compensated.count + notUndone.count).toBe(20);
  },
);
