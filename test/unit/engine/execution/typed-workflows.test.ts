// What the real client never sends, or only in a race. test/unit/client/typed-workflows has the rest.

import { expect, it } from 'vitest';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { blockerOf } from '../../../../src/engine/descriptions/index.ts';
import { providerRequestOf } from '../../../../src/engine/patterns/index.ts';
import { explain } from '../../../../src/engine/queries/index.ts';
import { encodeRestorePoint, RESTORE_POINT_KEY } from '../../../../src/engine/state/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica, result, START_MS } from '../machine/fixtures.ts';

const step = (name: string): WorkflowEvent => ({
  type: 'step',
  name,
  url: 'http://s/do',
  fingerprint: 'f',
  compensation: { url: 'http://s/undo', payload: '{}' },
});
const done = (name: string): WorkflowEvent => ({
  type: 'result',
  name,
  status: 'succeed',
  data: '',
});
const commit = (...steps: string[]): WorkflowEvent => ({ type: 'commit', steps });
const WAIT: WorkflowEvent = { type: 'wait', name: 'approval', durationMs: DAY_MS };
const SUSPEND: WorkflowEvent = { type: 'suspend', retries: [] };

function started(events: readonly WorkflowEvent[], options = {}) {
  const node = new Replica();
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/', options });
  node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'a', events });
  const send = (run: string, seq: number, ...more: WorkflowEvent[]) => {
    const checkpoint = { run, seq, known: 99, events: more };
    return node.operate({ kind: 'changeWorkflow', gid: 'g', change: { checkpoint }, rowsMax: 99 });
  };
  const admin = (name: string, input: object) =>
    node.operate({
      kind: 'directive',
      name,
      input: JSON.stringify(input),
      actor: CLUSTER_ACTOR,
      reason: '',
    });
  return { node, send, admin, transaction, state: () => node.get('g').state };
}

it.each<[WorkflowEvent[], string]>([
  [[step('a')], 'step a is recorded already'],
  [[done('a'), done('a')], 'step a is not open'],
  [[WAIT, done('approval')], 'the signal approval has not arrived'],
  [[{ type: 'compensated', name: 'a' }], 'the rollback of step a was not due'],
  [[commit('a')], 'step a has not succeeded, so it cannot be committed'],
  [[done('a'), commit('a', 'z')], 'step z has not succeeded, so it cannot be committed'],
  [
    [{ type: 'result', name: 'a', status: 'failed', data: '' }, commit('a')],
    'step a has not succeeded, so it cannot be committed',
  ],
  [[WAIT, commit('approval')], 'step approval has not succeeded, so it cannot be committed'],
])('a checkpoint with a wrong event records nothing: %j', (events, message) => {
  const { node, send } = started([step('a')]);
  const before = node.get('g');
  expect(send('a', 2, step('b'), ...events)).toEqual({ kind: 'error', message });
  expect(node.get('g')).toEqual(before);
});

it('CP1: a run that has suspended cannot go on, nor get the lease back by a late duplicate', () => {
  const { node, send } = started([WAIT, SUSPEND]);
  const before = node.get('g');
  send('a', 2, step('b'));
  send('a', 0);
  expect(node.get('g')).toEqual(before);
});

it('a lease outlives a failover by one period, and keeps its place in the checkpoints', () => {
  const { node, send, state } = started([step('a')]);
  send('a', 2, done('a'));
  node.term += 1;
  node.nowMs += 60_000;
  send('b', 0);
  expect(state().lease).toMatchObject({ run: 'a', seq: 2, untilMs: node.nowMs + 15_000 });
  node.nowMs += 15_000;
  send('b', 0);
  expect(state().lease).toMatchObject({ run: 'b', seq: 0 });
});

it('the late error of a callback that has resumed the workflow neither delays it nor shows it as stuck', () => {
  const { node, send, state } = started([WAIT, SUSPEND]);
  send('b', 0);
  send('b', 1, SUSPEND);
  node.advance('g', 'prepared', [result(0, 'unknown')]);
  expect(blockerOf(node.get('g'), node.nowMs)).toBeUndefined();
  expect(state().dueMs).toBe(START_MS + DAY_MS);
  node.advance('g', 'prepared', [result(0, 'unknown', { attempt: 2 })]);
  expect(blockerOf(node.get('g'), node.nowMs)).toMatchObject({ target: 'http://app:80' });
});

it('a timeout compensates a step that was recorded after the leader proposed it', () => {
  const { node, send, state } = started([step('a')], { timeoutToFailS: 5 });
  const decision = { to: 'aborting', reason: 'x', compensate: [1] } as const;
  node.advance('g', 'prepared', [], decision);
  expect(state().status).toBe('prepared');
  node.nowMs += 5_000;
  send('a', 2, done('a'), step('b'));
  node.advance('g', 'prepared', [], decision);
  expect(
    state().branches.flatMap(({ isUndoRequired }, row) => (isUndoRequired ? [row] : [])),
  ).toEqual([1, 4]);
});

it('a timeout spares a step that was committed, even twice, after the leader proposed it', () => {
  const { node, send, state } = started([step('a')], { timeoutToFailS: 5 });
  node.nowMs += 5_000;
  expect(send('a', 2, done('a'), commit('a', 'a'), step('b'), commit('a')).kind).toBe('success');
  node.advance('g', 'prepared', [], { to: 'aborting', reason: 'x', compensate: [1] });
  expect(
    state().branches.flatMap(({ isUndoRequired }, row) => (isUndoRequired ? [row] : [])),
  ).toEqual([4]);
});

it('a compensation that is added to a committed step in a rollback is not due', () => {
  const bare: WorkflowEvent = { type: 'step', name: 'a', url: 'http://s/do', fingerprint: 'f' };
  const { node, send, state } = started([bare, done('a'), commit('a'), step('b')]);
  node.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
  const compensation = { url: 'http://s/undo', payload: '{}' };
  expect(send('a', 2, { type: 'compensation', name: 'a', compensation }).kind).toBe('success');
  expect(
    state().branches.flatMap(({ isUndoRequired }, row) => (isUndoRequired ? [row] : [])),
  ).toEqual([3]);
});

it('the explanation of a rollback says that the committed steps stand', () => {
  const { node } = started([step('a'), done('a'), commit('a'), WAIT, SUSPEND]);
  node.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
  node.advance('g', 'aborting', [], { to: 'failed', reason: '' });
  const calm = { isQuarantined: false, holdOf: () => undefined, isThrottled: () => false };
  const { sentence } = explain(node.get('g'), { nowMs: node.nowMs, ...calm });
  expect(sentence).toContain('keeps its committed steps up to a,');
});

it('a hanging step does not keep the lease of a rollback alive', () => {
  const { node, send, state } = started([step('a')]);
  node.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
  node.nowMs += 10_000;
  send('a', 2);
  send('a', 3, { type: 'complete', result: '' });
  expect(state()).toMatchObject({ status: 'aborting', dueMs: START_MS + 15_000 });
});

it('dtm’s requests neither add steps to it nor end it', () => {
  const { node, transaction } = started([step('a')]);
  const before = node.get('g');
  const registration = { kind: 'workflow', op: 'action', status: 'succeed' } as const;
  const workflowEnd = { status: 'succeed', rollbackReason: '', result: '' } as const;
  const payload = new Uint8Array();
  expect(
    node.operate({ kind: 'registerBranch', gid: 'g', branchId: '01', registration, payload }).kind,
  ).toBe('failure');
  expect(node.submit({ ...transaction, workflowEnd }).kind).toBe('failure');
  expect(node.get('g')).toEqual(before);
});

it('after a restore, only an operator can repeat a signal whose wait has timed out meanwhile', () => {
  const { node, send, admin, state } = started([WAIT, SUSPEND]);
  const signal = () =>
    admin('signalWorkflow', { gid: 'g', name: 'approval', data: 'true', rowsMax: 99 });
  node.nowMs += 2 * DAY_MS;
  expect(signal()).toMatchObject({ message: 'the wait for the signal approval has timed out' });
  node.state.put(
    RESTORE_POINT_KEY,
    encodeRestorePoint({ clusterId: 'c', index: 9, timeMs: node.nowMs, isQuarantined: true }),
  );
  admin('holdInherited', { gids: ['g'] });
  expect(send('b', 0)).toMatchObject({ code: 'QUARANTINED' });
  expect(signal().kind).toBe('success');
  expect(state().parked).toBeDefined();
  admin('repairTransaction', { gid: 'g', action: 'release' });
  send('b', 0);
  expect(send('b', 1, done('approval')).kind).toBe('success');
});

const signalTo = (node: Replica) =>
  node.operate({
    kind: 'changeWorkflow',
    gid: 'g',
    change: { signal: { name: 'approval', data: 'true' } },
    rowsMax: 99,
  });

it('a signal is refused once a rollback has begun, or is due', () => {
  const failed = started([WAIT, { type: 'fail', reason: 'no' }]).node;
  expect(signalTo(failed)).toMatchObject({
    message: expect.stringMatching('rolled back') as string,
  });
  const late = started([WAIT, SUSPEND], { timeoutToFailS: 60 }).node;
  late.nowMs += 60_000;
  expect(signalTo(late)).toMatchObject({ message: expect.stringMatching('timed out') as string });
});

it('TM2: a run that ends in an error does not let a sleep overtake a signal', () => {
  const { node, send } = started([
    WAIT,
    { type: 'sleep', name: 'nap', durationMs: 1_000 },
    SUSPEND,
  ]);
  const results = () => node.get('g').definition.branches.filter(({ op }) => op === 'result');
  signalTo(node);
  node.nowMs += DAY_MS;
  send('b', 0);
  send('b', 1, { type: 'error', detail: 'a bad deploy' });
  send('c', 0);
  send('c', 1, done('approval'));
  expect(results().map(({ branchId }) => branchId)).toEqual(['approval', 'nap']);
});

it('results are bounded in bytes', () => {
  const { send } = started([step('a'), step('b')]);
  const large = (name: string) => ({ ...done(name), data: 'x'.repeat(3 * 2 ** 20) });
  expect(send('a', 2, large('a')).kind).toBe('success');
  expect(send('a', 3, large('b'))).toMatchObject({
    message: expect.stringMatching('at most 4194304 bytes') as string,
  });
});

const attempt = (name: string, retryInMs: number): WorkflowEvent => ({
  type: 'attempt',
  name,
  op: 'action',
  outcome: 'unknown',
  detail: 'answered 503',
  durationMs: 0,
  retryInMs,
});

it('CP4: a run is not suspended by the checkpoint that ends one of its timers', () => {
  const { node, send, state } = started([WAIT, { type: 'sleep', name: 'nap', durationMs: 1_000 }]);
  node.nowMs += 1_000;
  send('a', 2, SUSPEND);
  expect(node.get('g').definition.branches.at(-1)).toMatchObject({ op: 'result', branchId: 'nap' });
  expect(state().lease).toMatchObject({ run: 'a', untilMs: node.nowMs + 15_000 });
});

it('a suspended workflow is due at the earliest of its retries', () => {
  const { send, state } = started([step('a'), step('b'), step('c')]);
  const retries = [attempt('a', 60_000), attempt('b', 2_000), attempt('c', DAY_MS)];
  send('a', 2, ...retries, { type: 'suspend', retries: ['a', 'b', 'c'] });
  expect(state().dueMs).toBe(START_MS + 2_000);
});

it('a rollback does not end while a run holds the lease, whose step may still be running', () => {
  const { node, state } = started([{ type: 'sleep', name: 'nap', durationMs: 1_000 }]);
  node.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
  node.nowMs += 14_999;
  node.advance('g', 'aborting', [], { to: 'failed', reason: '' });
  expect(state().status).toBe('aborting');
  node.nowMs += 1;
  node.advance('g', 'aborting', [], { to: 'failed', reason: '' });
  expect(state().status).toBe('failed');
});

it('LR1, LR2: runs that lose their lease count as attempts of the due steps, are shown, and back off until there is progress', () => {
  const { node, send, state } = started([step('a'), step('b')]);
  send('a', 2, attempt('b', DAY_MS));
  const delaysMs = ['b', 'c', 'd', 'e'].map((run) => {
    const delayMs = state().dueMs! - state().lease!.untilMs;
    node.nowMs = state().dueMs!;
    send(run, 0);
    node.nowMs += 1_000;
    send(run, 1, attempt('b', DAY_MS));
    return delayMs;
  });
  // Each is between half of 10, 20 and 40 s and all of it, by a hash of the gid.
  expect(delaysMs).toEqual([0, 8_913, 15_784, 31_190]);
  expect(state().branches[2]?.details?.excusedAttempts).toBe(3);
  expect([2, 4].map((row) => state().branches[row]?.attemptCount)).toEqual([4, 5]);
  expect(blockerOf(node.get('g'), node.nowMs)).toMatchObject({
    target: 'http://app:80',
    errorKind: 'lease_lost',
  });
  send('e', 2, done('a'), done('b'));
  expect(state().dueMs).toBe(state().lease?.untilMs);
  expect(blockerOf(node.get('g'), node.nowMs)).toBeUndefined();
});

it('LR3: a step is excused at most ten times, although its workflow makes progress between the losses', () => {
  const { node, send, state } = started([step('a')]);
  for (let at = 0; at < 12; at += 1) {
    node.nowMs = state().dueMs!;
    send(`run${at}`, 0);
    send(`run${at}`, 1, step(`other${at}`), done(`other${at}`));
  }
  expect(state().branches[2]).toMatchObject({ attemptCount: 12, details: { excusedAttempts: 10 } });
});

it('LR2: a value that each run publishes before its crash is no progress', () => {
  const { node, send, state } = started([step('a')]);
  for (const run of ['b', 'c']) {
    node.nowMs = state().dueMs!;
    send(run, 0);
    send(run, 1, { type: 'progress', data: '1' });
  }
  expect(state().dueMs).toBeGreaterThan(state().lease!.untilMs);
});

it.each([
  ['b', 'step b is not recorded'],
  ['a', 'step a has a compensation already'],
])('a compensation cannot be added to step %s', (name, message) => {
  const { send } = started([step('a')]);
  const compensation = { url: 'http://s/undo', payload: '{}' };
  expect(send('a', 2, { type: 'compensation', name, compensation })).toEqual({
    kind: 'error',
    message,
  });
});

it('an operator’s abort awaits a replay, which a run that has not checked does not count as', () => {
  const bare = { type: 'step', name: 'a', url: '', fingerprint: '' } as const;
  const { send, admin, state } = started([bare, done('a'), WAIT, SUSPEND]);
  admin('repairTransaction', { gid: 'g', action: 'abort' });
  send('b', 0);
  send('b', 1, { type: 'suspend', retries: [], force: true, unchecked: true });
  expect(state().branches[0]?.isUndoRequired).toBe(true);
  send('c', 0);
  send('c', 1, SUSPEND);
  expect([state().status, state().branches[0]?.isUndoRequired]).toEqual(['aborting', false]);
});

/** A rollback that awaits a replay. Row 3 is the compensation of step b. */
function awaitingReplay() {
  const bare = { type: 'step', name: 'a', url: '', fingerprint: '' } as const;
  const at = started([bare, done('a'), step('b'), done('b'), WAIT, SUSPEND]);
  at.admin('repairTransaction', { gid: 'g', action: 'abort' });
  return at;
}

it('progress that forgets the program’s errors does not forget that a replay is awaited', () => {
  const { send, state } = awaitingReplay();
  send('b', 0);
  send('b', 1, { type: 'error', detail: 'bug' });
  expect(state().branches[0]).toMatchObject({ isUndoRequired: true, unknownCount: 1 });
  send('c', 0);
  send('c', 1, { type: 'suspend', retries: [], force: true, unchecked: true });
  expect(state().branches[0]?.isUndoRequired).toBe(true);
});

it('a lost replay is no attempt of a compensation that the cluster calls', () => {
  const { node, send, state } = awaitingReplay();
  const before = state().branches[3];
  expect(before).toMatchObject({ isUndoRequired: true, attemptCount: 0 });
  send('b', 0);
  node.nowMs = state().lease!.untilMs;
  send('c', 0);
  expect([state().lease?.run, state().branches[3]]).toEqual(['c', before]);
});

it('a repair corrects the headers of a keyed step and its compensation, and keeps their keys', () => {
  const provider = { headers: { Authorization: 'old' } };
  const keyed = (name: string): WorkflowEvent => ({
    type: 'step',
    name,
    url: 'http://s/do',
    fingerprint: 'f',
    provider,
    compensation: { url: 'http://s/undo', payload: '{}', provider },
  });
  const { node, admin } = started([keyed('a'), keyed('b'), step('c')], {
    extensions: { keySeed: 'seed' },
  });
  const sent = () =>
    node
      .get('g')
      .state.branches.flatMap(({ key }, row) =>
        key === undefined ? [] : [providerRequestOf(node.get('g'), row, key.call).headers],
      );
  const before = sent();
  const edit = { gid: 'g', action: 'edit-headers', headers: { Authorization: 'new' }, force: true };
  admin('repairTransaction', { ...edit, branchId: 'a' });
  expect(before).toHaveLength(4);
  expect(sent()).toEqual(before.map((one, at) => (at < 2 ? { ...one, ...edit.headers } : one)));
  expect(JSON.stringify(admin('repairTransaction', { ...edit, branchId: 'c' }))).toContain(
    'must name a call with an idempotency key',
  );
});

it('a repair gives a header to only one of the two targets of a keyed step', () => {
  const provider = { headers: { Authorization: 'old' } };
  const compensation = { url: 'http://other/undo', payload: '{}', provider };
  const { node, admin } = started([
    { type: 'step', name: 'a', url: 'http://s/do', fingerprint: 'f', provider, compensation },
  ]);
  const edit = {
    gid: 'g',
    action: 'edit-headers',
    branchId: 'a',
    headers: { Authorization: 'new' },
  };
  expect(JSON.stringify(admin('repairTransaction', edit))).toContain('name one call with op');
  admin('repairTransaction', { ...edit, op: 'compensate' });
  const stored = node.get('g').state.branches.flatMap(({ key }) => key?.call.headers ?? []);
  expect(stored).toEqual([edit.headers, provider.headers]);
});

it('CS3: the key seed of a child follows from its parent, and not from its request', () => {
  const seedOfChild = (parentSeed: string, keySeed: string) => {
    const { node, send } = started([], { extensions: { keySeed: parentSeed } });
    const options = { extensions: { keySeed } };
    const start = { gid: 'c', queryPrepared: undefined, customData: undefined, options };
    send('a', 2, { type: 'child', name: 'c', fingerprint: 'f', start });
    return node.get('c').definition.options.extensions?.keySeed;
  };
  expect(seedOfChild('one', 'before a restore')).toBe(seedOfChild('one', 'after it'));
  expect(seedOfChild('one', 'same')).not.toBe(seedOfChild('other', 'same'));
});
