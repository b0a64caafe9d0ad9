// Who holds a concurrency key and who waits, on the bare state machine.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { plannedActions } from '../../../../src/engine/descriptions/index.ts';
import { TransactionCache } from '../../../../src/engine/execution/index.ts';
import { outcomeOf } from '../../../../src/engine/patterns/index.ts';
import { StateQueries } from '../../../../src/engine/queries/index.ts';
import {
  expiryRange,
  gidOfExpiryKey,
  lockOf,
  removeWaiter,
  type StateReader,
  waitersOf,
  writeLock,
} from '../../../../src/engine/state/index.ts';
import {
  ACCEPTED_BEFORE,
  type TransactionInput,
} from '../../../../src/engine/transaction/index.ts';
import { Prng } from '../../../simulation/prng.ts';
import { bareInput, DAY_MS, DEFAULTS, result, sagaInput } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';
import { restore } from '../machine/keyed-fixtures.ts';

const withKey = (concurrencyKey = 'k', more = {}) => ({
  options: { extensions: { concurrencyKey, ...more } },
});
const saga = (gid: string, key?: string): TransactionInput => sagaInput(gid, 1, withKey(key));
const message = (gid: string): TransactionInput =>
  sagaInput(gid, 1, {
    type: 'msg',
    steps: [{ action: 'http://s/do', compensate: '' }],
    queryPrepared: 'http://s/check',
    ...withKey(),
  });

class Keys extends WithHistory {
  /** The holder, and then the waiters. */
  order(key = 'k'): string {
    const lock = lockOf(this.state, key);
    if (lock === undefined) return '';
    const waiters = waitersOf(this.state, lock, 1_000);
    expect(waiters).toHaveLength(lock.waiting);
    return [lock.holder, ...waiters].join(' ');
  }
  calls(gid: string): readonly number[] | undefined {
    return plannedActions(this.get(gid), this.nowMs)?.call;
  }
  succeed(gid: string): void {
    this.advance(gid, 'submitted', [result(1, 'success')], { to: 'succeed' });
  }
  cancel(gid: string) {
    return this.operate({ kind: 'abort', gid, type: '', rollbackReason: '' });
  }
  stop(gid: string) {
    return this.operate({ kind: 'forceStop', gid, by: 'operator', reason: '' });
  }
  expiringInAYear(): readonly string[] {
    return this.state.keys(expiryRange(this.nowMs + 365 * DAY_MS)).map(gidOfExpiryKey);
  }
  release(holder: string): string {
    return JSON.stringify(this.give('releaseConcurrencyKey', { key: 'k', holder }));
  }
}

function withSagas(...gids: string[]): Keys {
  const replica = new Keys();
  for (const gid of gids) expect(replica.submit(saga(gid)).kind).toBe('success');
  return replica;
}

it('CK1, CK2: only the holder is called, and another key is not delayed', () => {
  const replica = withSagas('a', 'b', 'c');
  replica.submit(saga('other', 'l'));
  expect(['a', 'b', 'c', 'other'].map((gid) => replica.calls(gid))).toEqual([[1], [], [], [1]]);
  replica.succeed('a');
  expect([replica.order(), replica.calls('b'), replica.calls('c')]).toEqual(['b c', [1], []]);
});

it('a transaction waits for its turn until it holds the key, also if its timeout is due before', () => {
  const replica = withSagas('a');
  replica.submit(sagaInput('b', 1, { options: { ...withKey().options, timeoutToFailS: 60 } }));
  expect(replica.get('b').state).toMatchObject({ dueMs: replica.nowMs + 60_000, waitsFor: 'turn' });
  replica.succeed('a');
  expect(replica.get('b').state.waitsFor).toBeUndefined();
});

it('CK2: keeps the order through any cancellations, and leaves no record', () => {
  const [replica, random] = [new Keys(), new Prng('keys')];
  let expected: string[] = [];
  for (let step = 0; step < 400 || expected.length > 0; step += 1) {
    if (step < 400 && random.chance(0.55)) {
      expected.push(`g${step}`);
      replica.submit(saga(`g${step}`));
    } else if (expected.length > 0) {
      const gid = random.pick(expected);
      if (gid === expected[0]) replica.succeed(gid);
      else expect(replica.cancel(gid).kind).toBe('success');
      expected = expected.filter((one) => one !== gid);
    }
    expect(replica.order()).toBe(expected.join(' '));
  }
  expect(replica.state.keys({ gte: '\x15', lt: '\x16' })).toEqual([]);
});

it('CK3: holds the key until the rollback has finished', () => {
  const replica = withSagas('a', 'b');
  const decision = { to: 'aborting', reason: 'no', compensate: [0] } as const;
  replica.advance('a', 'submitted', [result(1, 'failure')], decision);
  expect(replica.order()).toBe('a b');
  replica.advance('a', 'aborting', [result(0, 'success')], { to: 'failed', reason: '' });
  expect(replica.order()).toBe('b');
});

it('CK3: a force stop with a step in doubt keeps the key until its release', () => {
  const replica = withSagas('a', 'b', 'c');
  expect(replica.release('a')).toContain('a has not ended');
  replica.stop('a');
  expect([replica.order(), replica.calls('b')]).toEqual(['a b c', []]);
  replica.release('a');
  replica.stop('b');
  expect(replica.release('a')).toContain('held by b now');
  expect([replica.order(), replica.calls('c')]).toEqual(['b c', []]);
});

describe.each([
  ['saga', (replica: Keys) => replica.submit(saga('b'))],
  ['message', (replica: Keys) => replica.submit(message('b'))],
  [
    'workflow',
    (replica: Keys) =>
      replica.operate({
        kind: 'startWorkflow',
        transaction: bareInput('b', { type: 'workflow', queryPrepared: 'http://a/', ...withKey() }),
        defaults: DEFAULTS,
        run: 'r',
        events: [
          { type: 'step', name: 'a', url: 'http://a/', fingerprint: 'f', compensation: undefined },
        ],
      }),
  ],
])('a queued %s', (_, start) => {
  it('is not due, also after a retry, and is once it has the key', () => {
    const replica = withSagas('a');
    start(replica);
    replica.operate({ kind: 'resetNextCronTime', gids: ['b'], mustExist: true });
    expect(replica.get('b').state).toMatchObject({ lease: undefined });
    expect(replica.get('b').state.dueMs).toBeGreaterThan(2 * replica.nowMs);
    replica.succeed('a');
    expect(replica.calls('b')).toHaveLength(1);
    expect(replica.get('b').state.dueMs).toBeLessThanOrEqual(replica.nowMs + 10_000);
  });

  it('is stopped without an effect, and keeps no key', () => {
    const replica = withSagas('a');
    start(replica);
    replica.stop('b');
    expect([replica.order(), outcomeOf(replica.get('b'))]).toEqual(['a', 'none']);
  });

  it('CK5: may have had an effect if it was restored', () => {
    const replica = withSagas('a');
    start(replica);
    restore(replica.state, replica.nowMs, () => replica.stop('b'));
    expect([replica.order(), outcomeOf(replica.get('b'))]).toEqual(['a b', 'unknown']);
    replica.submit(saga('c'));
    replica.succeed('a');
    expect([replica.order(), replica.calls('c')]).toEqual(['b c', []]);
  });
});

it('CK5: a restored waiter is compensated, and only in its turn', () => {
  const replica = withSagas('a', 'b');
  restore(replica.state, replica.nowMs, () => undefined);
  expect(replica.cancel('b').kind).toBe('failure');
  replica.give('repairTransaction', { gid: 'b', action: 'abort' });
  expect([replica.get('b').state.status, replica.calls('b')]).toEqual(['aborting', []]);
  replica.succeed('a');
  expect(replica.calls('b')).toEqual([0]);
});

it('counts a saga as accepted in the term in which it gets the key', () => {
  const replica = withSagas('a', 'b');
  replica.term += 1;
  replica.succeed('a');
  expect(replica.get('b').state.acceptedTerm).toBe(replica.term);
});

it('orders messages by their prepare, and keeps the key of a bare submit', () => {
  const replica = new Keys();
  for (const gid of ['paid', 'refunded']) replica.prepare(message(gid));
  replica.submit(bareInput('refunded', { type: 'msg' }));
  expect([replica.order(), replica.calls('refunded')]).toEqual(['paid refunded', []]);
  replica.cancel('paid');
  expect(replica.calls('refunded')).toEqual([1]);
});

it('never ignores the key of a later request', () => {
  const replica = withSagas('a');
  replica.prepare(sagaInput('plain', 1));
  for (const input of [saga('a', 'other'), saga('plain')])
    expect(replica.submit(input)).toMatchObject({ kind: 'error', code: ACCEPTED_BEFORE });
  expect([replica.order(), replica.order('other')]).toEqual(['a', '']);
});

it('refuses instead of queueing if asked, but not the repeat of the holder', () => {
  const replica = new Keys();
  const refusing = (gid: string) => sagaInput(gid, 1, withKey('k', { isRefusedIfHeld: true }));
  expect(['a', 'b', 'a'].map((gid) => replica.submit(refusing(gid)))).toMatchObject([
    { kind: 'success' },
    { code: 'KEY_HELD' },
    { kind: 'success' },
  ]);
  expect(replica.find('b')).toBeUndefined();
});

it('lets a token with a gid prefix use only the keys with that prefix', () => {
  const replica = new Keys();
  const requester = { actor: { ...CLUSTER_ACTOR, gidPrefix: 'shop-' }, reason: '' };
  const submit = (key: string) =>
    replica.operate({
      kind: 'submit',
      transaction: saga('shop-1', key),
      defaults: DEFAULTS,
      requester,
    });
  expect(submit('bank-42')).toMatchObject({ code: 'FORBIDDEN' });
  expect(submit('shop-42').kind).toBe('success');
});

it("rejects a key for TCC, XA and dtm's workflow", () => {
  const replica = new Keys();
  for (const type of ['tcc', 'xa', 'workflow'] as const)
    expect(replica.prepare(bareInput('g', { type, ...withKey() }))).toMatchObject({
      message: expect.stringContaining('is for sagas, messages and typed workflows') as string,
    });
});

it('a waiter is not cached until it has the key', () => {
  const cached = vi.spyOn(TransactionCache.prototype, 'set');
  onTestFinished(() => cached.mockRestore());
  const replica = withSagas('a', 'b', 'c');
  replica.succeed('a');
  expect([...new Set(cached.mock.calls.map(([gid]) => gid))]).toEqual(['a', 'b']);
});

it('CK5: a restored waiter does not count as uncalled when it gets the key', () => {
  const replica = withSagas('a', 'b');
  const { acceptedTerm } = replica.get('b').state;
  restore(replica.state, replica.nowMs, () => undefined);
  replica.term += 1;
  replica.succeed('a');
  expect([replica.order(), replica.get('b').state.acceptedTerm]).toEqual(['b', acceptedTerm]);
});

it('CK6: refuses to break a queue, or to build on a broken one', () => {
  const { state } = withSagas('a', 'b', 'c', 'd');
  const lock = lockOf(state, 'k')!;
  for (const after of [undefined, { ...lock, waiting: 1 }, { ...lock, last: undefined }])
    expect(() => writeLock(state, 'k', lock, after)).toThrow('CK6');
  writeLock(state, 'k', lock, { ...lock, first: 'c' });
  expect(() => removeWaiter(state, 'b')).toThrow('CK6');
});

it('CK7: a holder does not expire before the release, also after a late result', () => {
  const replica = withSagas('a', 'b').expire(0);
  replica.stop('a');
  replica.advance('a', 'submitted', [result(1, 'success')]);
  replica.migrate();
  expect([replica.placeOf('a'), replica.expiringInAYear()]).toEqual(['live', []]);
  replica.release('a');
  expect([replica.order(), replica.expiringInAYear()]).toEqual(['b', ['a']]);
});

it('a force stop warns only if it keeps the key', () => {
  const replica = withSagas('a', 'b');
  const stop = (gid: string) =>
    JSON.stringify(replica.give('repairTransaction', { gid, action: 'force-stop' }));
  expect(stop('b')).not.toContain('KEPT');
  expect(stop('a')).toContain('is KEPT');
});

it('resetCronTime passes over waiters, with or without a timeout', async () => {
  const replica = withSagas('a', 'b');
  replica.submit(
    sagaInput('timed', 1, { options: { ...withKey().options, timeoutToFailS: 3_600 } }),
  );
  expect(replica.get('timed').state.dueMs).toBeLessThanOrEqual(replica.nowMs + DAY_MS);
  replica.prepare(sagaInput('later', 1));
  const { state } = replica;
  const reader: StateReader = {
    get: async (key) => state.get(key),
    range: async (range) => state.keys(range).map((key) => [key, new Uint8Array()]),
  };
  expect(await new StateQueries(() => reader, systemClock).dueAfter(0, 10)).toEqual(['a', 'later']);
});
