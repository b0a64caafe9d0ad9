// The leader's loop with the real machine and the real saga pattern.

import { describe, expect, it } from 'vitest';
import { NODE_DEFAULTS, saga } from '../../../support/scheduler-node.ts';
import { leading } from './leading-node.ts';

describe('a saga', () => {
  it('of two quick branches costs two awaited commits and no read of the state', async () => {
    const node = leading();
    await node.submit(saga('g', 2));
    await node.clock.advance(10);
    expect(await node.statuses('g')).toEqual([
      'succeed',
      'prepared',
      'succeed',
      'prepared',
      'succeed',
    ]);
    expect(node.caller.sequence).toEqual(['action 01', 'action 02']);
    expect(node.advances).toHaveLength(1);
    expect(node.advances[0]).toMatchObject({
      results: [{ row: 1, attempt: 1, term: 1 }, { row: 3 }],
      decision: { to: 'succeed' },
    });
    expect(node.loadCount).toBe(0);
    expect(node.scheduler.stats()).toMatchObject({ runningCount: 0, dueEntryCount: 0 });
  });

  it('calls nothing before its submit is applied (P2)', async () => {
    const node = leading({ commitMs: 50 });
    node.append(
      node.request({ kind: 'submit', transaction: saga('g', 1), defaults: NODE_DEFAULTS }),
    );
    await node.clock.advance(49);
    expect(node.caller.askedCount).toBe(0);
    await node.clock.advance(10);
    expect(node.caller.written).toHaveLength(1);
  });

  it('DR1: that fails is compensated after its decision is applied, in reverse order (P2)', async () => {
    const node = leading({ commitMs: 5 });
    node.caller.answer = ({ op, branchId }) =>
      op === 'action' && branchId === '02'
        ? { kind: 'failure', detail: 'no' }
        : { kind: 'success' };
    await node.submit(saga('g', 2));
    await node.clock.advance(50);
    expect(await node.statuses('g')).toEqual(['failed', 'succeed', 'succeed', 'succeed', 'failed']);
    expect(node.caller.sequence).toEqual([
      'action 01',
      'action 02',
      'compensate 02',
      'compensate 01',
    ]);
    const decided = node.committed.find(
      ({ command }) => command.kind === 'advance' && command.decision?.to === 'aborting',
    );
    expect(node.caller.written[2]?.atMs).toBeGreaterThanOrEqual(decided?.atMs ?? Infinity);
    expect(node.advances).toHaveLength(2);
    expect((await node.transaction('g'))?.state.rollbackReason).toBe(
      'url:http://s2/act return failed: no FAILURE',
    );
  });

  it('with empty URLs calls nothing and ends', async () => {
    const node = leading();
    const steps = Array.from({ length: 10 }, () => ({ action: '', compensate: '' }));
    await node.submit(saga('g', 10, { steps }));
    await node.clock.advance(40);
    expect((await node.statuses('g'))[0]).toBe('succeed');
    expect(node.caller.askedCount).toBe(0);
  });

  it('12.19: is continued as soon as a slow branch ends', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'success', afterMs: 2500 });
    await node.submit(saga('g', 3));
    await node.clock.advance(3 * 2500 + 20);
    expect((await node.statuses('g'))[0]).toBe('succeed');
  });

  it('sends headers, payload and time limit of the transaction', async () => {
    const node = leading();
    const options = { branchHeaders: { a: 'b' }, requestTimeoutS: 7 };
    await node.submit(saga('g', 1, { options }));
    await node.clock.advance(5);
    expect(node.caller.written[0]?.call).toMatchObject({
      gid: 'g',
      type: 'saga',
      branchId: '01',
      op: 'action',
      url: 'http://s1/act',
      headers: { a: 'b' },
      timeoutMs: 7000,
      payload: new TextEncoder().encode('{}'),
    });
  });

  it('whose payloads are stored apart sends each as it was given, also after a commit', async () => {
    const node = leading();
    const payloads = [1, 2, 3].map((step) => new Uint8Array(20_000).fill(step));
    let isFirst = true;
    node.caller.answer = () => {
      const kind = isFirst ? 'unknown' : 'success';
      isFirst = false;
      // Longer than results are held: each is on record before the next call.
      return { kind, afterMs: 100 };
    };
    await node.submit(saga('g', 3, { payloads }));
    await node.clock.advance(60_000);
    expect((await node.statuses('g'))[0]).toBe('succeed');
    const sent = node.caller.written.map(({ call }) => [call.payload.length, call.payload[0]]);
    expect(sent).toEqual([1, 1, 2, 3].map((step) => [20_000, step]));
  });
});

describe('results', () => {
  it('that are held are proposed at the latest 20 ms after they arrived', async () => {
    const node = leading();
    node.caller.answer = ({ branchId }) => ({
      kind: 'success',
      afterMs: branchId === '02' ? 1000 : 1,
    });
    await node.submit(saga('g', 2));
    const startMs = node.clock.nowMs;
    await node.clock.advance(40);
    expect(node.advances).toHaveLength(1);
    expect(node.advances[0]).toMatchObject({ results: [{ row: 1 }], decision: undefined });
    const committedMs = node.committed.at(-1)?.atMs ?? 0;
    expect(committedMs - startMs).toBeLessThanOrEqual(1 + 20 + 2);
  });

  it('are committed one by one before the next step with UpdateBranchSync', async () => {
    const node = leading({ config: { commitEachResult: true }, commitMs: 5 });
    await node.submit(saga('g', 2));
    await node.clock.advance(40);
    expect(node.advances.map(({ results }) => results.map(({ row }) => row))).toEqual([[1], [3]]);
  });

  it('DR3: of refused proposals stay held and are proposed again', async () => {
    const node = leading();
    node.refusing = true;
    await node.submit(saga('g', 1));
    await node.clock.advance(100);
    expect(node.advances).toHaveLength(0);
    node.refusing = false;
    await node.clock.advance(1500);
    expect(node.advances).toHaveLength(1);
    expect((await node.statuses('g'))[0]).toBe('succeed');
  });

  it('DR2: that arrive while a command is in progress wait for the next command', async () => {
    const node = leading({ commitMs: 1000 });
    node.caller.answer = ({ branchId }) => ({ kind: 'unknown', afterMs: 100 * Number(branchId) });
    await node.submit(saga('g', 3, { customData: '{"concurrent":true}' }));
    await node.clock.advance(3000);
    const [first, second] = node.committed.filter(({ command }) => command.kind === 'advance');
    expect(node.caller.written).toHaveLength(3);
    expect(second!.atMs - first!.atMs).toBeGreaterThanOrEqual(1000);
  });

  it('12.25: that arrive after a forced stop are recorded', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'success', afterMs: 100 });
    await node.submit(saga('g', 1));
    await node.clock.advance(10);
    node.applyNow(node.request({ kind: 'forceStop', gid: 'g', by: 'ann', reason: 'stuck' }));
    await node.clock.advance(200);
    expect(await node.statuses('g')).toEqual(['failed', 'prepared', 'succeed']);
    expect(node.scheduler.stats().runningCount).toBe(0);
  });

  it('of a command that a forced stop overtook are proposed again', async () => {
    const node = leading({ commitMs: 10 });
    await node.submit(saga('g', 1));
    await node.clock.advance(3);
    // The advance is appended; the stop is applied before it.
    node.applyNow(node.request({ kind: 'forceStop', gid: 'g', by: 'ann', reason: 'stuck' }));
    await node.clock.advance(100);
    expect(await node.statuses('g')).toEqual(['failed', 'prepared', 'succeed']);
    expect(node.scheduler.stats().runningCount).toBe(0);
  });
});

describe('back-off', () => {
  it('doubles after unknown outcomes up to the cap, from the time of the attempt', async () => {
    const node = leading({ config: { retryIntervalMsMax: 60_000 } });
    node.caller.answer = () => ({ kind: 'unknown', detail: 'broken' });
    await node.submit(saga('g', 1));
    await node.clock.advance(400_000);
    const times = node.caller.written.map(({ atMs }) => atMs);
    const gaps = times.slice(1).map((atMs, i) => atMs - (times[i] ?? 0));
    const expected = [20_000, 40_000, 60_000, 60_000, 60_000];
    for (const [i, gapMs] of expected.entries()) {
      expect(gaps[i]).toBeGreaterThan(gapMs * 0.89);
      expect(gaps[i]).toBeLessThan(gapMs * 1.11 + 1000);
    }
    const row = (await node.transaction('g'))?.state.branches[1];
    expect(row?.lastAttempts.at(-1)?.attempt).toBe(times.length);
    expect(row?.attemptCount).toBe(times.length);
    expect(row?.firstAttempts[0]).toMatchObject({
      attempt: 1,
      outcome: 'unknown',
      detail: 'broken',
    });
  });

  it('keeps the interval after ongoing', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'ongoing' });
    await node.submit(saga('g', 1));
    await node.clock.advance(45_000);
    expect(node.caller.written.length).toBeGreaterThanOrEqual(4);
    expect(node.caller.written.length).toBeLessThanOrEqual(5);
  });

  it('retries a failing compensation for ever, and ends when it succeeds', async () => {
    const node = leading({ config: { retryIntervalMsMax: 20_000 } });
    let healed = false;
    node.caller.answer = ({ op }) =>
      op === 'compensate' && healed ? { kind: 'success' } : { kind: 'failure', detail: 'no' };
    await node.submit(saga('g', 1));
    await node.clock.advance(100_000);
    expect((await node.statuses('g'))[0]).toBe('aborting');
    healed = true;
    await node.clock.advance(30_000);
    expect(await node.statuses('g')).toEqual(['failed', 'succeed', 'failed']);
  });

  it('is cut short by resetNextCronTime', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'unknown' });
    await node.submit(saga('g', 1));
    await node.clock.advance(100);
    node.caller.answer = () => ({ kind: 'success' });
    node.applyNow(node.request({ kind: 'resetNextCronTime', gids: ['g'], mustExist: true }));
    await node.clock.advance(100);
    expect((await node.statuses('g'))[0]).toBe('succeed');
  });

  it('does not grow by attempts that were asked for before their time', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'unknown' });
    await node.submit(saga('g', 1));
    for (let count = 0; count < 5; count += 1) {
      await node.clock.advance(1_000);
      await node.submit(saga('g', 1));
    }
    await node.clock.advance(100);
    expect(node.caller.written).toHaveLength(6);
    node.caller.answer = () => ({ kind: 'success' });
    await node.clock.advance(23_000);
    expect((await node.statuses('g'))[0]).toBe('succeed');
  });

  it('applies retry_limit: L + 1 calls, then rollback', async () => {
    const node = leading();
    node.caller.answer = ({ op }) => ({ kind: op === 'action' ? 'unknown' : 'success' });
    await node.submit(saga('g', 1, { options: { retryLimit: 2 } }));
    await node.clock.advance(5000);
    expect(node.caller.sequence).toEqual(['action 01', 'action 01', 'action 01', 'compensate 01']);
    expect((await node.statuses('g'))[0]).toBe('failed');
  });
});

describe('calls that are not sent', () => {
  it('are tried again after a delay without counting as attempts', async () => {
    const node = leading();
    let refusals = 3;
    node.caller.answer = () => {
      refusals -= 1;
      return refusals >= 0 ? { kind: 'notSent', reason: 'queueFull' } : { kind: 'success' };
    };
    await node.submit(saga('g', 1));
    const startMs = node.clock.nowMs;
    await node.clock.advance(2000);
    expect(node.caller.askedCount).toBe(4);
    expect(node.caller.written[0]?.atMs).toBeGreaterThanOrEqual(startMs + 60);
    expect((await node.transaction('g'))?.state.branches[1]?.attemptCount).toBe(1);
    expect((await node.statuses('g'))[0]).toBe('succeed');
  });

  it('are postponed by the log when memory has no room for their times, and never count', async () => {
    const node = leading({ config: { dueEntriesMax: 2, heldBackMax: 0 } });
    node.caller.answer = () => ({ kind: 'notSent', reason: 'queueFull' });
    const gids = Array.from({ length: 6 }, (_, i) => `g${i}`);
    // dtm's rule allows one more call than the limit: with attempts that never were, none would be left.
    for (const gid of gids) await node.submit(saga(gid, 1, { options: { retryLimit: 1 } }));
    await node.clock.advance(300_000);
    const waiting = gids.map((gid) => node.committedNow(gid)?.state);
    expect(waiting.map((state) => state?.status)).toEqual(gids.map(() => 'submitted'));
    expect(waiting.map((state) => state?.branches[1]?.attemptCount)).toEqual(gids.map(() => 0));
    expect(node.committed.some(({ command }) => command.kind === 'postpone')).toBe(true);
    expect(node.scheduler.stats().dueEntryCount).toBeLessThanOrEqual(2);
    expect(node.scheduler.stats().runningCount).toBe(0);
    // Who has waited long looks less often: each look is a command.
    expect(node.committed.length).toBeLessThan(6 * 12);
    node.caller.answer = () => ({ kind: 'success' });
    await node.clock.advance(400_000);
    expect(gids.map((gid) => node.committedNow(gid)?.state.status)).toEqual(
      gids.map(() => 'succeed'),
    );
  });

  it('wait for the lease, and go on when it is back', async () => {
    const node = leading();
    node.lease = false;
    await node.submit(saga('g', 2));
    await node.clock.advance(500);
    expect(node.caller.askedCount).toBe(0);
    expect(node.scheduler.explain('g')).toMatchObject({
      kind: 'running',
      waitingFor: 'the dispatch lease',
      lease: false,
    });
    node.lease = true;
    await node.clock.advance(50);
    expect((await node.statuses('g'))[0]).toBe('succeed');
    expect(node.scheduler.stats().leaseWaitingCount).toBe(0);
  });

  it('CL1: because the lease ended in the queue are not attempts', async () => {
    const node = leading();
    node.caller.answer = () => ({ kind: 'success', queueMs: 50 });
    await node.submit(saga('g', 1));
    node.lease = false;
    await node.clock.advance(200);
    expect(node.caller.written).toHaveLength(0);
    node.lease = true;
    await node.clock.advance(200);
    expect(node.caller.written).toHaveLength(1);
    expect((await node.transaction('g'))?.state.branches[1]?.attemptCount).toBe(1);
  });

  it('CL1: still queued when the saga aborts are never written', async () => {
    const node = leading();
    node.caller.answer = ({ branchId, op }) =>
      op === 'action' && branchId === '02'
        ? { kind: 'success', queueMs: 500 }
        : { kind: op === 'action' ? 'failure' : 'success' };
    const customData = '{"concurrent":true}';
    await node.submit(saga('g', 2, { customData }));
    await node.clock.advance(1000);
    expect(node.caller.sequence).not.toContain('action 02');
    expect(node.caller.sequence).toContain('compensate 02');
    expect((await node.statuses('g'))[0]).toBe('failed');
  });
});
