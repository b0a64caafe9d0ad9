// Stack traces, services, limits and an operator's outcomes, in the races and at the cluster versions
// that test/unit/client/typed-workflows cannot reach.

import { describe, expect, it } from 'vitest';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { type Summary, summaryOf, tallyOf } from '../../../../src/engine/queries/tally.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { detailView, exampleView } from '../../../../src/server/admin/transaction-views.ts';
import { runView } from '../../../../src/server/dtm/http/typed-workflows/workflow-view.ts';
import { traceOf } from '../../../../src/server/dtm/typed-workflows/stack-input.ts';
import { bareInput, DEFAULTS, Replica } from '../machine/fixtures.ts';

type Step = Extract<WorkflowEvent, { type: 'step' }>;
const CALL: Step = { type: 'step', name: 'a', url: 'http://s/do', fingerprint: 'f' };
const CODE: Step = { ...CALL, url: '', service: 'http://s' };
const SUSPEND: WorkflowEvent = { type: 'suspend', retries: ['a'] };
const THREW: Extract<WorkflowEvent, { type: 'attempt' }> = {
  type: 'attempt',
  name: 'a',
  op: 'action',
  outcome: 'unknown',
  detail: 'threw Error: no',
  durationMs: 1,
  retryInMs: 5_000,
  trace: { stack: 'at f (a.js:1:1)', thrownAt: 'f (a.js:1:1)' },
};

function cluster() {
  const node = new Replica();
  const admin = (name: string, input: object) => {
    const request = { name, input: JSON.stringify(input), actor: CLUSTER_ACTOR, reason: '' };
    return node.operate({ kind: 'directive', ...request });
  };
  return {
    node,
    admin,
    start: (gid: string, ...events: WorkflowEvent[]) => {
      const transaction = bareInput(gid, { type: 'workflow', queryPrepared: 'http://app/' });
      node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events });
    },
    send: (gid: string, run: string, seq: number, ...events: WorkflowEvent[]) =>
      node.operate({
        kind: 'changeWorkflow',
        gid,
        change: { checkpoint: { run, seq, known: 99, events } },
      }),
    limit: (limits: object, target = 'http://s:80') =>
      admin('changeTarget', { target, change: { kind: 'limits', limits } }),
    invite: () => admin('inviteWorkflows', { targets: ['http://s:80'] }),
    resolve: (gid: string) =>
      admin('repairTransaction', {
        gid,
        action: 'resolve-branch',
        branchId: 'a',
        op: 'action',
        outcome: 'succeeded',
        response: '1',
      }),
    /** Whether the run is told to start its step. */
    isDue: (gid: string, run = 'r'): boolean => {
      const view = runView(node.get(gid), run, 0, { includesTime: false, clusterVersion: 20 }) as {
        run: { open: { retry_in_ms: number }[] };
      };
      return view.run.open[0]?.retry_in_ms === 0;
    },
  };
}

it.each([true, false])('a trace is shown only with the texts (%s)', (texts) => {
  const { node, start, send } = cluster();
  start('g', CODE);
  send('g', 'r', 2, THREW, SUSPEND);
  const { nowMs } = node;
  const now = { nowMs, isQuarantined: false, holdOf: () => undefined, isThrottled: () => false };
  const group = { target: 'http://s:80', errorKind: 'exception', thrownAt: 'f (a.js:1:1)' };
  for (const view of [
    detailView(node.get('g'), now, { texts, payloads: false, fromRow: 0 }),
    exampleView(node.get('g'), group, now, texts),
  ])
    expect(JSON.stringify(view).includes('a.js')).toBe(texts);
});

it('stuck workflows are grouped by where they have thrown', () => {
  const { node, start, send } = cluster();
  const sketches: Summary[] = [];
  for (const [gid, thrownAt] of Object.entries({ one: 'f', two: 'g', three: 'g' })) {
    start(gid, CODE);
    send(gid, 'r', 2, { ...THREW, trace: { stack: `at ${thrownAt}`, thrownAt } }, SUSPEND);
    const sketch = summaryOf(node.get(gid), node.nowMs);
    if (sketch !== undefined) sketches.push(sketch);
  }
  expect(tallyOf(sketches, { isThrottled: () => false }).groups).toMatchObject([
    { thrownAt: 'g', count: 2 },
    { thrownAt: 'f', count: 1 },
  ]);
});

it('a long trace is cut between frames, and its place to one line', () => {
  const { trace } = traceOf('at f (a.js:1:1)\n'.repeat(9_999), `${'é'.repeat(999)}\nmore`);
  expect(trace?.stack).toMatch(/^(?:at f \(a.js:1:1\)\n){255}at f \(a.js:1:1\)$/);
  expect(trace?.thrownAt).toBe('é'.repeat(128));
});

describe('at a limited target', () => {
  function full() {
    const at = cluster();
    at.limit({ concurrency: 1 });
    for (const gid of ['one', 'two']) at.start(gid, CALL);
    return at;
  }

  it('a retry between a checkpoint and its response starts nothing (admission.ts PA1)', () => {
    const { admin, isDue } = full();
    admin('repairTransaction', { gid: 'two', action: 'retry' });
    expect([isDue('one'), isDue('two')]).toEqual([true, false]);
  });

  it('PA2: a request of another run gives the holder of the lease no permit', () => {
    const { send, isDue } = full();
    send('one', 'r', 2, { type: 'result', name: 'a', status: 'succeed', data: '' });
    send('two', 'other', 0);
    expect(isDue('two')).toBe(false);
    send('two', 'r', 2);
    expect(isDue('two')).toBe(true);
  });

  it('a permit outlives a failover by one lease (step-limiter.ts PL1)', () => {
    const { node, send, isDue } = full();
    node.term += 1;
    node.nowMs += 60_000;
    send('two', 'r', 2);
    expect(isDue('two')).toBe(false);
    node.nowMs += 15_000;
    send('two', 'r', 3);
    expect(isDue('two')).toBe(true);
  });

  it('a run that is lost in a failover has made no attempt of its queued step', () => {
    const { node, send } = full();
    node.term += 1;
    // The first request extends the lease, and the second takes it over.
    for (let asked = 0; asked < 2; asked += 1) {
      node.nowMs += 15_000;
      for (const gid of ['one', 'two']) send(gid, 'next', 0);
    }
    const attemptsOf = (gid: string) => node.get(gid).state.branches[1]?.attemptCount;
    expect([attemptsOf('one'), attemptsOf('two')]).toEqual([1, 0]);
  });

  it('a workflow that misses its invitation waits, at the front (step-limiter.ts PL2)', () => {
    const { node, start, send, invite, isDue } = full();
    send('two', 'r', 2, SUSPEND);
    send('one', 'r', 2, THREW, SUSPEND);
    invite();
    node.nowMs += 2_000;
    for (const gid of ['three', 'four']) start(gid, CALL);
    send('two', 'late', 0);
    expect([isDue('two', 'late'), isDue('three')]).toEqual([false, true]);
    send('three', 'r', 2, THREW, SUSPEND);
    send('four', 'r', 2);
    send('two', 'late', 1);
    expect([isDue('two', 'late'), isDue('four')]).toEqual([true, false]);
  });

  it('a run that suspends without having heard of its invitation is called back', () => {
    const { node, send, invite } = full();
    send('one', 'r', 2, THREW, SUSPEND);
    invite();
    send(
      'two',
      'r',
      2,
      { type: 'wait', name: 'w', durationMs: 0 },
      { type: 'suspend', retries: [] },
    );
    expect(node.get('two').state.dueMs).toBe(node.nowMs);
  });

  it("code without a service ignores the limits of its program's callbacks", () => {
    const { start, limit, isDue } = cluster();
    limit({ concurrency: 1 }, 'http://app:80');
    for (const gid of ['one', 'two']) start(gid, { ...CODE, service: undefined });
    expect([isDue('one'), isDue('two')]).toEqual([true, true]);
  });
});

it("CP3: a run with an expired lease records nothing behind an operator's outcome of a keyed step", () => {
  const { node, start, send, resolve } = cluster();
  start('g', { ...CALL, provider: {}, body: '{}' }, { ...CALL, name: 'b' });
  node.nowMs += 15_000;
  expect(resolve('g')).toMatchObject({ kind: 'success' });
  send('g', 'r', 2, { type: 'result', name: 'b', status: 'succeed', data: '' });
  expect(node.rows('g')).toBe('prepared succeed prepared succeed');
  send('g', 'next', 0);
  expect(node.get('g').state.lease?.run).toBe('next');
});
