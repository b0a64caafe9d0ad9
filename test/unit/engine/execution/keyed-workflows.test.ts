// The idempotency keys that the runs of a durable workflow get.

import { describe, expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import type { RepairRequest } from '../../../../src/engine/commands/index.ts';
import { blockersOf } from '../../../../src/engine/descriptions/index.ts';
import { createPatterns, providerRequestOf } from '../../../../src/engine/patterns/index.ts';
import { NO_UNCOMMITTED_PROGRESS } from '../../../../src/engine/patterns/saga-compensation.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { runView } from '../../../../src/server/dtm/http/typed-workflows/workflow-view.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica } from '../machine/fixtures.ts';
import { HOUR_MS, keyedStep, restore } from '../machine/keyed-fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';

const CODE = { isCode: true } as const;
const SUSPEND: WorkflowEvent = { type: 'suspend', retries: [] };
const FAIL: WorkflowEvent = { type: 'fail', reason: 'no' };
const sleep = (durationMs: number): WorkflowEvent => ({ type: 'sleep', name: 'nap', durationMs });
const done = (name: string): WorkflowEvent => ({
  type: 'result',
  name,
  status: 'succeed',
  data: '',
});
const attempt = (more: { isUnsent?: true; retryInMs?: number } = {}): WorkflowEvent => ({
  type: 'attempt',
  name: 'a',
  op: 'action',
  outcome: 'unknown',
  detail: 'got no answer',
  durationMs: 1,
  retryInMs: 1_000,
  ...more,
});

interface Open {
  readonly name: string;
  readonly idempotency?: { readonly key: string; readonly expires_in_ms: number };
  readonly resolve?: true;
}

class Workflow extends Replica {
  #run = 0;
  #checkpoints = 1;

  constructor(...events: WorkflowEvent[]) {
    super();
    const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
    this.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '0', events });
  }

  send(...events: WorkflowEvent[]): this {
    this.#checkpoints += 1;
    const checkpoint = { run: String(this.#run), seq: this.#checkpoints, known: 99, events };
    const change = { checkpoint };
    expect(this.operate({ kind: 'changeWorkflow', gid: 'g', change, rowsMax: 99 }).kind).toBe(
      'success',
    );
    return this;
  }

  /** The last checkpoint again, as after a lost response. */
  repeat(): this {
    this.#checkpoints -= 1;
    return this.send();
  }

  /** Another run takes the lease. */
  resume(afterMs = 0): this {
    this.nowMs += afterMs;
    this.#run += 1;
    this.#checkpoints = -1;
    return this.send();
  }

  repair(request: RepairRequest): this {
    propose(this, repairTransaction, { ...request, gid: 'g' });
    return this;
  }

  resolve(outcome: 'succeeded' | 'refused' | 'not-done', branchId = 'a'): this {
    const response = outcome === 'succeeded' ? '{"id":7}' : undefined;
    return this.repair({ action: 'resolve-branch', branchId, op: 'action', outcome, response });
  }

  /** From a backup of this moment. */
  releaseAfter(delayMs: number, uncommitted?: 'all'): this {
    const backupMs = this.nowMs;
    this.nowMs += delayMs;
    restore(this.state, backupMs, () => this.repair({ action: 'release' }), uncommitted);
    return this;
  }

  get view() {
    return runView(this.get('g'), String(this.#run), 0, {
      includesTime: false,
      clusterVersion: 20,
    })['run'] as {
      readonly open: readonly Open[];
      readonly compensation?: Open;
      readonly journal: readonly { op: string; status: string; data?: string }[];
    };
  }

  keyOf(name: string): string | undefined {
    return this.view.open.find((open) => open.name === name)?.idempotency?.key;
  }

  get errorKind(): string | undefined {
    return blockersOf(this.get('g'), this.nowMs).at(-1)?.errorKind;
  }

  /** What the cluster does once the lease has ended. */
  get next(): string | undefined {
    const stored = this.get('g');
    const actions = createPatterns().typedWorkflow!.next(
      stored,
      this.nowMs + 60_000,
      NO_UNCOMMITTED_PROGRESS,
    );
    return actions.record?.decision?.to ?? stored.definition.branches[actions.call[0] ?? -1]?.op;
  }
}

describe('a rollback', () => {
  it.each<[string, WorkflowEvent[][], string]>([
    ['that no run got a key for', [[keyedStep('a'), FAIL]], 'failed'],
    [
      'whose connection was refused',
      [[keyedStep('a')], [attempt({ isUnsent: true }), FAIL]],
      'failed',
    ],
    ['that a run may have sent', [[keyedStep('a')], [FAIL]], 'action'],
    [
      'whose second connection was refused',
      [[keyedStep('a')], [attempt({ retryInMs: 0 })], [attempt({ isUnsent: true }), FAIL]],
      'action',
    ],
    ['that has succeeded', [[keyedStep('a')], [done('a'), FAIL]], 'compensate'],
  ])('of a step %s', (_, checkpoints, next) => {
    const flow = new Workflow();
    for (const events of checkpoints) flow.send(...events);
    expect(flow.next).toBe(next);
  });

  it('doubts the call of a lost run, whatever the next run reports', () => {
    const flow = new Workflow(keyedStep('a'));
    const key = flow.keyOf('a');
    expect(flow.resume(60_000).keyOf('a')).toBe(key);
    expect(flow.send(attempt({ isUnsent: true }), FAIL).next).toBe('action');
  });

  it('counts the settle time of a lookup from the end of the lease of a run that has not heard of it', () => {
    const flow = new Workflow(keyedStep('a'));
    const { untilMs } = flow.get('g').state.lease!;
    flow.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
    expect(untilMs).toBeGreaterThan(flow.nowMs);
    expect(flow.get('g').state.branches.at(-1)?.key?.closedMs).toBe(untilMs);
  });

  it("believes no run's word that nothing was sent, as the cluster may have sent it since", () => {
    const flow = new Workflow(keyedStep('a'));
    flow.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
    expect(flow.send(attempt({ isUnsent: true }), SUSPEND).next).toBe('action');
  });

  it.each([
    [422, 0, 'failed'],
    [422, 60_000, 'action'],
    [402, 60_000, 'failed'],
  ])("after a run's %i, %i ms into it, goes on with: %s", (status, afterMs, next) => {
    const flow = new Workflow(keyedStep('a', { refusedBy: [status] }));
    flow.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
    // Once the lease has ended, the cluster's repeat may overtake the run's call.
    flow.nowMs += afterMs;
    const data = JSON.stringify({ status, body: '' });
    flow.send({ type: 'result', name: 'a', status: 'failed', data }, SUSPEND);
    expect(flow.next).toBe(next);
  });

  it('does not run code that only the old cluster may have run, just to compensate it', () => {
    const flow = new Workflow(keyedStep('a', CODE));
    flow.send(attempt({ isUnsent: true }), { type: 'suspend', retries: ['a'] });
    flow.releaseAfter(HOUR_MS).repair({ action: 'abort' }).resume();
    expect(flow.view.compensation?.idempotency).toBeUndefined();
    expect(flow.send(SUSPEND).errorKind).toBe('outcome_unknown');
  });

  it('has the program resolve code under its key, and compensate it under another', () => {
    const flow = new Workflow(keyedStep('a', CODE));
    const key = flow.keyOf('a');
    expect(flow.send(FAIL).view.compensation).toMatchObject({
      resolve: true,
      idempotency: { key },
    });
    const { resolve, idempotency } = flow.send(done('a')).view.compensation!;
    expect([resolve, idempotency?.key.length]).toEqual([undefined, 36]);
    expect(idempotency?.key).not.toBe(key);
  });

  it('runs a compensation in code once, after a restore has reopened it', () => {
    const flow = new Workflow(keyedStep('b', CODE)).send(done('b'), keyedStep('a', CODE), FAIL);
    flow.send({ type: 'suspend', retries: [], force: true });
    flow.releaseAfter(HOUR_MS, 'all').resolve('succeeded').resume();
    expect(flow.view.compensation?.name).toBe('a');
    expect(flow.send({ type: 'compensated', name: 'a' }).view.compensation?.name).toBe('b');
  });
});

describe('a compensation whose input is not in the response', () => {
  const EDIT = { action: 'edit-branch', branchId: 'a', op: 'compensate' } as const;
  const LONG = JSON.stringify({ id: 'ch_1', more: 'x'.repeat(70_000) });

  function rollingBack(url: string, data: string): Workflow {
    const compensation = { url, payload: '{}', provider: { inputs: { charge: '/id' } } };
    const step = { ...keyedStep('a'), compensation } as WorkflowEvent;
    return new Workflow(step).send({ type: 'result', name: 'a', status: 'succeed', data }, FAIL);
  }

  function refundOf(flow: Workflow): string {
    const stored = flow.get('g');
    const { url, body } = providerRequestOf(stored, 1, stored.state.branches[1]!.key!.call);
    return `${url} ${new TextDecoder().decode(body)}`;
  }

  it.each([
    ['{"ID":"ch_1"}', '/id is missing or null'],
    [LONG, 'it is not JSON of up to 65536 bytes'],
  ])('is not made until its payload is corrected (%#)', (response, why) => {
    const flow = rollingBack('http://pay/refunds', response);
    expect(() => refundOf(flow)).toThrow(
      `the compensation of step a lacks its input charge from the step's response: ${why}. Put it into the payload with "assent txn edit"`,
    );
    flow.repair({ ...EDIT, payloadBase64: btoa('{"charge":"ch_1"}') });
    expect(refundOf(flow)).toBe('http://pay/refunds {"charge":"ch_1"}');
  });

  it('needs only another URL if it stands there', () => {
    const flow = rollingBack('http://pay/{charge}/refund', LONG);
    expect(() => refundOf(flow)).toThrow('Put it into the URL');
    for (const id of ['typo', 'ch_1']) flow.repair({ ...EDIT, url: `http://pay/${id}/refund` });
    expect(refundOf(flow)).toBe('http://pay/ch_1/refund {}');
  });

  it('gets no field for a known input that an edit has taken out of its URL', () => {
    const flow = rollingBack('http://pay/{charge}/refund', '{"id":"ch_1"}');
    flow.repair({ ...EDIT, url: 'http://pay/v2/ch_1/refund' });
    expect(refundOf(flow)).toBe('http://pay/v2/ch_1/refund {}');
  });
});

describe('past the lifetime', () => {
  const stuck = (provider = {}) =>
    new Workflow(keyedStep('a', provider)).resume(DAY_MS).send({ type: 'suspend', retries: ['a'] });

  it('a run gets no key', () => {
    const flow = new Workflow(keyedStep('a')).resume(DAY_MS);
    expect([flow.keyOf('a'), flow.errorKind]).toEqual([undefined, 'outcome_unknown']);
    expect(() => flow.resolve('not-done')).toThrow('its program is running it');
  });

  it('a run is told what is left of it, less the lag of cluster time', () => {
    const flow = new Workflow(keyedStep('a'));
    const leftMs = () => flow.view.open[0]?.idempotency?.expires_in_ms;
    const usableMs = 0.9 * 23 * HOUR_MS;
    flow.clocks = { behindMs: 2 * HOUR_MS };
    // A first call is safe at any age.
    expect([flow.send().errorKind, leftMs()]).toEqual([undefined, usableMs]);
    flow.resume(HOUR_MS);
    expect(leftMs()).toBe(usableMs - 3 * HOUR_MS);
    flow.clocks = { behindMs: usableMs - HOUR_MS };
    expect([flow.send().keyOf('a'), flow.errorKind]).toEqual([undefined, 'outcome_unknown']);
  });

  it.each([
    [0, false],
    [1, true],
  ])('clocks were set back %i terms ago: stuck is %s', (terms, isStuck) => {
    const flow = new Workflow(keyedStep('a'));
    flow.clocks = { aheadOfWallUntilMs: flow.nowMs };
    flow.send(attempt(), { type: 'suspend', retries: ['a'] });
    flow.clocks = {};
    flow.term += terms;
    expect(flow.resume(HOUR_MS).keyOf('a') === undefined).toBe(isStuck);
  });

  it('a restored cluster has not measured the age, although its term has the same number', () => {
    const flow = new Workflow(keyedStep('a'));
    flow.clocks = { aheadOfWallUntilMs: flow.nowMs };
    flow.send(attempt(), { type: 'suspend', retries: ['a'] });
    flow.clocks = {};
    flow.releaseAfter(HOUR_MS).resume();
    expect([flow.keyOf('a'), flow.errorKind]).toEqual([undefined, 'outcome_unknown']);
  });

  it('another leader allows for a step back that nobody has noted', () => {
    const flow = new Workflow(keyedStep('a')).send(attempt(), { type: 'suspend', retries: ['a'] });
    const usableMs = 0.9 * 23 * HOUR_MS;
    flow.term += 1;
    expect(flow.resume(usableMs - 2_001).view.open[0]?.idempotency?.expires_in_ms).toBe(1);
  });

  it('the response to a repeated checkpoint has no key of unknown age', () => {
    const flow = new Workflow(keyedStep('a')).send(attempt());
    flow.clocks = { aheadOfWallUntilMs: flow.nowMs };
    flow.term += 1;
    flow.repair({ action: 'retry' });
    expect([flow.repeat().keyOf('a'), flow.errorKind]).toEqual([undefined, 'outcome_unknown']);
  });

  it('a repeated checkpoint changes nothing after the end', () => {
    const flow = new Workflow(keyedStep('a')).send(attempt({ isUnsent: true }), FAIL);
    flow.nowMs += 60_000;
    flow.advance('g', 'aborting', [], { to: 'failed' });
    const ended = flow.get('g');
    expect(ended.state.status).toBe('failed');
    expect(flow.repeat().get('g')).toEqual(ended);
  });

  it('does not apply to a key that was never sent', () => {
    const flow = new Workflow(keyedStep('a'));
    const key = flow.keyOf('a');
    flow.send(attempt({ isUnsent: true }), { type: 'suspend', retries: ['a'] });
    expect(flow.resume(2 * DAY_MS).keyOf('a')).toBe(key);
  });

  it.each([
    ['succeeded', { status: 'succeed', data: '{"id":7}' }],
    ['refused', { status: 'failed' }],
  ] as const)('%s wakes the program with a result', (outcome, result) => {
    const flow = stuck();
    expect(flow.next).toBeUndefined();
    expect(flow.resolve(outcome).next).toBe('resume');
    expect(flow.resume().view.journal.at(-1)).toMatchObject({ op: 'result', ...result });
  });

  it('not-done wakes it with a new key', () => {
    const flow = stuck().resolve('not-done');
    expect(flow.next).toBe('resume');
    expect(flow.resume().keyOf('a')).toHaveLength(36);
    expect(flow.keyOf('a')).not.toBe(new Workflow(keyedStep('a')).keyOf('a'));
  });

  it.each([
    ['succeeded', 'resume'],
    ['refused', 'failed'],
    ['not-done', 'failed'],
  ] as const)('a rollback of code waits until it is resolved as %s', (outcome, next) => {
    const flow = stuck(CODE).repair({ action: 'abort' }).resume();
    expect(flow.view.compensation?.idempotency).toBeUndefined();
    expect([flow.send(SUSPEND).errorKind, flow.next]).toEqual(['outcome_unknown', undefined]);
    expect(flow.resolve(outcome).next).toBe(next);
  });

  it('a call that is resolved as succeeded is compensated by the cluster', () => {
    expect(stuck().repair({ action: 'abort' }).resolve('succeeded').next).toBe('compensate');
  });
});

it('a replay does not let a rollback send what only the cluster before a restore may have sent', () => {
  const flow = new Workflow(keyedStep('a', CODE), SUSPEND);
  flow.releaseAfter(HOUR_MS);
  for (const [seq, events] of [[], [SUSPEND]].entries()) {
    const checkpoint = { run: 'replay', seq, known: 99, events, isReplayOnly: true } as const;
    flow.operate({ kind: 'changeWorkflow', gid: 'g', change: { checkpoint }, rowsMax: 99 });
  }

  flow.repair({ action: 'abort' }).resume();
  expect([flow.view.compensation?.idempotency, flow.errorKind]).toEqual([
    undefined,
    'outcome_unknown',
  ]);
});

describe('a step that is recorded after a restore', () => {
  const WAIT: WorkflowEvent = { type: 'wait', name: 'go', durationMs: 0 };

  it.each([
    ['gets its key within the lifetime', HOUR_MS, 2 * HOUR_MS, true],
    ['is stuck past it', HOUR_MS, 2 * DAY_MS, false],
    ['has a lifetime that counts from the end of a sleep', 3 * DAY_MS, 3.5 * DAY_MS, true],
  ])('%s', (_, sleepMs, releaseMs, hasKey) => {
    const flow = new Workflow(sleep(sleepMs), SUSPEND).releaseAfter(releaseMs);
    flow.resume().send(keyedStep('a'));
    expect(flow.keyOf('a') !== undefined).toBe(hasKey);
  });

  it('is new behind a sleep that outlasts the release', () => {
    const flow = new Workflow(sleep(3 * DAY_MS), SUSPEND).releaseAfter(2 * DAY_MS);
    expect(
      flow
        .resume(9 * DAY_MS)
        .send(keyedStep('a'))
        .keyOf('a'),
    ).toHaveLength(36);
  });

  it('is not, if the sleep may have lost a race', () => {
    const flow = new Workflow(sleep(3 * DAY_MS), WAIT, SUSPEND).releaseAfter(2 * DAY_MS);
    expect(flow.resume(DAY_MS).send(keyedStep('a')).errorKind).toBe('outcome_unknown');
  });

  function checked(...beside: WorkflowEvent[]): Workflow {
    const flow = new Workflow(sleep(1_000), SUSPEND).releaseAfter(2 * DAY_MS);
    flow.resume().send(keyedStep('a'), ...beside);
    flow.nowMs += 60_000;
    return flow.resolve('not-done').resume().send(done('a'), keyedStep('b'));
  }

  it('is new behind a step that the old cluster has not made', () => {
    expect(checked().keyOf('b')).toHaveLength(36);
  });

  it('is not, if it may follow from a step beside that one', () => {
    const flow = checked(WAIT);
    expect([flow.keyOf('b'), flow.errorKind]).toEqual([undefined, 'outcome_unknown']);
  });
});
