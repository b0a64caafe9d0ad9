// What the leader's loop does when leadership moves.

import { describe, expect, it } from 'vitest';
import { NODE_DEFAULTS, SchedulerNode, saga } from '../../../support/scheduler-node.ts';
import { leading } from './leading-node.ts';

describe('a change of leader', () => {
  it('hands held results and those of running calls to the new leader', async () => {
    const node = leading();
    node.caller.answer = ({ branchId }) => ({
      kind: 'success',
      afterMs: branchId === '01' ? 1 : 300,
    });
    await node.submit(saga('g', 2));
    await node.clock.advance(10);
    node.stopLeading();
    expect(node.forwarded).toEqual([{ gid: 'g', outcome: 'success' }]);
    await node.clock.advance(400);
    expect(node.forwarded).toHaveLength(2);
    expect(node.advances).toHaveLength(0);
    expect(node.scheduler.stats()).toMatchObject({ leading: false, inflightCallCount: 0 });
    expect(node.scheduler.explain('g')).toEqual({ kind: 'notLeading' });
  });

  it('CL1: writes no queued call once it stopped leading', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'success', queueMs: 100 });
    await node.submit(saga('g', 1));
    node.stopLeading();
    await node.clock.advance(500);
    expect(node.caller.written).toHaveLength(0);
  });

  it('gives back the memory of what it drove, however often it loses and regains the lead', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'hang' });
    await node.submit(saga('g', 1));
    const { memoryBytes } = node.scheduler.stats();
    expect(memoryBytes).toBeGreaterThan(0);
    for (let times = 0; times < 3; times += 1) {
      node.leadAgain();
      await node.clock.advance(100);
    }
    expect(node.scheduler.stats()).toMatchObject({ runningCount: 1, memoryBytes });
    node.stopLeading();
    expect(node.scheduler.stats().memoryBytes).toBe(0);
  });

  it('resumes every active transaction at once', async () => {
    const node = new SchedulerNode();
    for (let i = 0; i < 50; i += 1) {
      await node.submit(saga(`g${i}`, 2, { options: { retryIntervalS: 600 } }));
    }
    node.lead();
    await node.clock.advance(200);
    const statuses = await Promise.all(
      Array.from({ length: 50 }, (_, i) => node.statuses(`g${i}`)),
    );
    expect(statuses.every(([status]) => status === 'succeed')).toBe(true);
    expect(node.scheduler.stats()).toMatchObject({ takingOver: false, runningCount: 0 });
  });

  it('compensates what the old leader may have started, which its own term need not', async () => {
    const options = { timeoutToFailS: 1 };
    const compensated: (readonly number[])[] = [];
    for (const takenOver of [false, true]) {
      const node = leading();
      node.caller.answer = ({ op }) => ({ kind: op === 'action' ? 'hang' : 'success' });
      await node.submit(saga('g', 3, { options }));
      await node.clock.advance(100);
      if (takenOver) {
        node.caller.answer = ({ op }) => ({ kind: op === 'action' ? 'hang' : 'success' });
        node.leadAgain();
      }
      await node.clock.advance(20_000);
      const abort = node.advances.find(({ decision }) => decision?.to === 'aborting');
      compensated.push(abort?.decision?.to === 'aborting' ? abort.decision.compensate : []);
    }
    // Step 1 was started; after a takeover step 2 may have been, had step 1 succeeded unrecorded.
    expect(compensated).toEqual([[0], [0, 2]]);
  });

  it('lets no timeout decide before clients had their chance', async () => {
    const node = new SchedulerNode({ config: { timeoutGraceMs: 300 } });
    await node.submit(saga('g', 1, { options: { timeoutToFailS: 1 } }));
    await node.clock.advance(5000);
    node.lead();
    await node.clock.advance(299);
    expect(node.advances).toHaveLength(0);
    await node.clock.advance(50);
    expect(node.advances[0]?.decision?.to).toBe('aborting');
  });

  it('ramps resumed transactions up, and lets new ones pass', async () => {
    const config = { rampInitial: 10, rampUpMs: 2000, runningMax: 1000 };
    const node = new SchedulerNode({ config });
    for (let i = 0; i < 400; i += 1) {
      node.applyNow(
        node.request({ kind: 'submit', transaction: saga(`g${i}`, 1), defaults: NODE_DEFAULTS }),
      );
    }
    node.caller.answer = ({ gid }) => ({ kind: gid === 'new' ? 'success' : 'hang' });
    node.lead();
    await node.clock.advance(5);
    expect(node.caller.inflightCount).toBeGreaterThanOrEqual(10);
    expect(node.caller.inflightCount).toBeLessThanOrEqual(13);
    await node.submit(saga('new', 1));
    await node.clock.advance(10);
    expect((await node.statuses('new'))[0]).toBe('succeed');
    await node.clock.advance(500);
    expect(node.caller.inflightCount).toBeGreaterThan(150);
    expect(node.caller.inflightCount).toBeLessThan(300);
    await node.clock.advance(600);
    expect(node.caller.inflightCount).toBe(400);
  });

  it('that is planned repeats no call that had ended', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'success', afterMs: 15 });
    for (let i = 0; i < 50; i += 1) {
      await node.submit(saga(`g${i}`, 5));
      await node.clock.advance(3);
    }
    const settled = node.scheduler.drain(1000);
    const before = node.caller.written.length;
    await node.clock.advance(100);
    expect(await settled).toBe(true);
    expect(node.caller.written).toHaveLength(before);
    node.leadAgain();
    await node.clock.advance(5000);
    expect(node.caller.written).toHaveLength(250);
    expect((await node.statuses('g49'))[0]).toBe('succeed');
  });

  it('that is planned waits for calls within a bound, and goes on where it fails', async () => {
    const node = leading();
    node.caller.answer = ({ gid }) => ({ kind: 'success', afterMs: gid === 'slow' ? 2000 : 10 });
    await node.submit(saga('slow', 2));
    await node.clock.advance(5);
    const settled = node.scheduler.drain(500);
    await node.submit(saga('late', 2));
    await node.clock.advance(600);
    expect(await settled).toBe(false);
    expect(node.caller.sequence).toEqual(['action 01']);
    node.scheduler.resume();
    await node.clock.advance(100);
    expect((await node.statuses('late'))[0]).toBe('succeed');
    await node.clock.advance(5000);
    expect((await node.statuses('slow'))[0]).toBe('succeed');
  });

  it('compensates every action, though one leader lost its results and the next one its proposals', async () => {
    const node = leading();
    let isFirstDown = false;
    node.caller.answer = ({ op, branchId }) => {
      if (op !== 'action') return { kind: 'success' };
      if (branchId === '01' && isFirstDown) return { kind: 'hang' };
      return { kind: 'success', afterMs: branchId === '02' ? 100 : 1 };
    };
    await node.submit(saga('g', 4, { options: { timeoutToFailS: 20 } }));
    await node.clock.advance(5);
    expect(node.caller.sequence).toEqual(['action 01', 'action 02']);
    expect(node.advances).toEqual([]);

    // The success of step 1 gets lost, that of step 2 reaches the next leader, which has no majority.
    isFirstDown = true;
    node.leadAgain();
    node.deliverForwarded = true;
    node.refusing = true;
    await node.clock.advance(120);
    const called = node.caller.sequence.map((call) => call.replace('action', 'compensate'));

    node.deliverForwarded = false;
    node.leadAgain();
    node.refusing = false;
    await node.clock.advance(60_000);
    expect((await node.statuses('g'))[0]).toBe('failed');
    expect(node.caller.sequence).toEqual(expect.arrayContaining(called));
  });

  it('takes the results that a former leader forwards', async () => {
    const node = new SchedulerNode();
    await node.submit(saga('g', 1));
    node.caller.answer = () => ({ kind: 'hang' });
    node.term = 3;
    node.lead();
    node.scheduler.acceptResult('g', {
      row: 1,
      attempt: 1,
      term: 1,
      atMs: node.clock.nowMs,
      durationMs: 1,
      outcome: 'success',
      detail: '',
      retryAtMs: undefined,
      intervalMs: 10_000,
    });
    await node.clock.advance(50);
    expect((await node.statuses('g'))[0]).toBe('succeed');
  });
});
