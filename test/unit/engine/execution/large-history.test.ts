// From cluster version 11, a transaction in parts moves into the history too. Its gid must never
// read as new on the way, or its steps would run twice.

import { describe, expect, it } from 'vitest';
import { migrationCursorOf } from '../../../../src/engine/admin/index.ts';
import { hasDeferredHistory } from '../../../../src/engine/execution/index.ts';
import {
  DamagedRecordError,
  expiryRange,
  gidOfExpiryKey,
  historyKey,
  payloadKey,
  readingOf,
  readTransactionSync,
} from '../../../../src/engine/state/index.ts';
import type { Transaction, TransactionInput } from '../../../../src/engine/transaction/index.ts';
import { DAY_MS, result, START_MS, sagaInput } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';

const EXPIRY_MS = START_MS + 3 * DAY_MS;

function withPayloads(gid: string, sizes: readonly number[]): TransactionInput {
  const payloads = sizes.map((size, at) => new Uint8Array(size).fill(at + 1));
  return sagaInput(gid, sizes.length, { payloads });
}

/** Its finished transactions stay live, as large ones did below cluster version 11. */
const withoutHistory = (): WithHistory => new WithHistory();
const withHistory = (): WithHistory => new WithHistory().expire(0);

function run(replica: WithHistory, input: TransactionInput): void {
  replica.submit(input);
  const results = input.steps!.map((_, step) => result(2 * step + 1, 'success'));
  replica.advance(input.gid, 'submitted', results, { to: 'succeed' });
}

function stop(replica: WithHistory, gid: string): void {
  replica.operate({ kind: 'forceStop', gid, by: 'operator', reason: 'test' });
}

/** Heads, index keys and parts. */
function liveKeys({ state }: WithHistory): readonly string[] {
  return [...state.keys({ gte: '\x01', lt: '\x07' }), ...state.keys({ gte: '\x0a', lt: '\x0d' })];
}

/** Packed bytes are read as buffers, and parts as plain arrays. */
function plain(transaction: Transaction | undefined) {
  const payloads = transaction?.definition.payloads.map((one) =>
    Buffer.from(one as Uint8Array).toString('latin1'),
  );
  return { ...transaction?.definition, payloads, state: transaction?.state };
}

describe.each<readonly [string, TransactionInput]>([
  ['large payloads', withPayloads('g', [20_000, 10, 300])],
  ['many rows', sagaInput('g', 100)],
  ['both', withPayloads('g', Array(70).fill(500) as number[])],
])('a transaction with %s', (_name, input) => {
  const expectAsLive = (replica: WithHistory, live: WithHistory): void => {
    expect([live.placeOf('g'), replica.placeOf('g')]).toEqual(['live', 'history']);
    expect(liveKeys(replica)).toEqual([]);
    expect(plain(replica.get('g'))).toEqual(plain(live.get('g')));
    expect(replica.submit(input)).toMatchObject({ kind: 'success', status: 'succeed' });
    const other = { ...input, payloads: input.payloads!.with(0, new Uint8Array(20_000)) };
    expect(replica.submit(other)).toEqual(live.submit(other));
    expect(liveKeys(replica)).toEqual([]);
  };

  it('P6: is one record when it ends, and a repeat does not run it again', () => {
    const [live, replica] = [withoutHistory(), withHistory()];
    for (const one of [live, replica]) run(one, input);
    expectAsLive(replica, live);
  });

  it('is migrated if it ended before', () => {
    const [live, replica] = [withoutHistory(), withoutHistory()];
    for (const one of [live, replica]) run(one, input);
    replica.expire(0);
    replica.migrate();
    expectAsLive(replica, live);
  });

  it('state/history.ts HR1: keeps a late result until its record has expired', () => {
    const [live, replica] = [withoutHistory(), withHistory()];
    for (const one of [live, replica]) {
      one.submit(input);
      stop(one, 'g');
      one.advance('g', 'submitted', [result(1, 'success')]);
      one.migrate();
      one.nowMs += 30 * DAY_MS;
    }
    replica.apply({ kind: 'purge', gids: ['g'] });
    expect(replica.placeOf('g')).toBe('live,history');
    expect(plain(replica.get('g'))).toEqual(plain(live.get('g')));
    replica.expire(EXPIRY_MS).apply({ kind: 'purge', gids: ['g'] });
    expect(liveKeys(replica)).toEqual([]);
    expect(replica.submit(sagaInput('g', 1))).toMatchObject({ code: 'ACCEPTED_BEFORE' });
  });

  it.each([false, true])('is read whole if it moves during the read (changed: %s)', (isChanged) => {
    for (let movesAt = 0; movesAt < 3; movesAt += 1) {
      const replica = withHistory();
      replica.submit(input);
      const before = plain(replica.get('g'));
      const reading = readingOf('g', 'withPayloads');
      let step = reading.next();
      for (let count = 0; step.done !== true; count += 1) {
        if (count === movesAt) stop(replica, 'g');
        if (count === movesAt && isChanged)
          replica.advance('g', 'submitted', [result(1, 'success')]);
        step = reading.next(step.value.map((key) => replica.state.get(key)));
      }
      expect([before, plain(replica.get('g'))]).toContainEqual(plain(step.value));
    }
  });
});

it.each([
  ['256 KiB', withPayloads('g', [200_000, 63_000])],
  ['1,000 rows', sagaInput('g', 520)],
  ['long custom data', sagaInput('g', 1, { customData: JSON.stringify({ x: 'x'.repeat(3e5) }) })],
])('P8: one of %s stays live when it ends, and asks for a migration', (_name, input) => {
  const replica = withHistory();
  run(replica, withPayloads('smaller', [200_000]));
  expect([replica.placeOf('smaller'), hasDeferredHistory(replica.state)]).toEqual([
    'history',
    false,
  ]);
  replica.submit(input);
  stop(replica, 'g');
  const before = plain(replica.get('g'));
  expect([replica.placeOf('g'), hasDeferredHistory(replica.state)]).toEqual(['live', true]);
  replica.give('restartHistoryMigration', null);
  replica.migrate(11);
  expect([replica.placeOf('g'), hasDeferredHistory(replica.state)]).toEqual(['history', false]);
  expect([plain(replica.get('g')), liveKeys(replica)]).toEqual([before, []]);
});

describe('the migration of deferred transactions', () => {
  function withCopyAndTwoDeferred(): WithHistory {
    const replica = withHistory();
    replica.give('restartHistoryMigration', null);
    replica.give('migrateHistory', { candidates: [], version: 11 });
    replica.finishWithLateResult('copy');
    for (const gid of ['first', 'second']) {
      replica.nowMs += 10;
      run(replica, withPayloads(gid, [300_000]));
    }
    replica.give('restartHistoryMigration', null);
    return replica;
  }
  const gidsAhead = (replica: WithHistory) =>
    replica.state
      .keys({ ...expiryRange(Infinity), gte: `${migrationCursorOf(replica.state)}\x00` })
      .map(gidOfExpiryKey);

  it('begins at the first of them, and a restart does not skip what is left', () => {
    const replica = withCopyAndTwoDeferred();
    expect(gidsAhead(replica)).toEqual(['first', 'second']);
    replica.nowMs += 10;
    run(replica, withPayloads('third', [300_000]));
    replica.give('restartHistoryMigration', null);
    replica.give('restartHistoryMigration', null);
    expect(gidsAhead(replica)).toEqual(['first', 'second', 'third']);
  });

  it('passes over one whose history record is damaged', () => {
    const replica = withCopyAndTwoDeferred();
    const get = replica.state.get.bind(replica.state);
    replica.state.get = (key) => {
      if (key === historyKey('copy')) throw new DamagedRecordError('copy');
      return get(key);
    };
    replica.migrate(11);
    expect(['first', 'second'].map((gid) => replica.placeOf(gid))).toEqual(['history', 'history']);
  });
});

it('one that lacks a payload can still be stopped, stays live, and does not hold up the migration', () => {
  const replica = withoutHistory();
  replica.submit(withPayloads('damaged', [20_000]));
  run(replica, withPayloads('intact', [20_000]));
  replica.state.delete(payloadKey('damaged', 0));
  replica.expire(0);
  stop(replica, 'damaged');
  replica.migrate();
  expect(['damaged', 'intact'].map((gid) => replica.placeOf(gid))).toEqual(['live', 'history']);
  expect(readTransactionSync(replica.state, 'damaged', 'withoutPayloads')?.state.status).toBe(
    'failed',
  );
});

it('P8: the migration ends a command at the read budget, with payloads counted', () => {
  const replica = withoutHistory();
  const gids = ['a', 'b', 'c', 'd'];
  for (const gid of gids) run(replica, withPayloads(gid, [1_500_000]));
  replica.expire(0);
  replica.migrate();
  expect(gids.map((gid) => replica.placeOf(gid))).toEqual(['history', 'history', 'live', 'live']);
  expect(gidOfExpiryKey(migrationCursorOf(replica.state)!)).toBe('b');
});

it('a late command of the earlier migration does not move the cursor of the new one', () => {
  const replica = withHistory();
  replica.give('migrateHistory', { candidates: [] });
  replica.give('restartHistoryMigration', null);
  replica.give('migrateHistory', { candidates: [] });
  expect(migrationCursorOf(replica.state)).toBe('');
  replica.give('migrateHistory', { candidates: [], version: 11 });
  expect(migrationCursorOf(replica.state)).toBeNull();
});

it('a list omits the same payloads as before the end, and keeps no view of the record', () => {
  const [live, replica] = [withoutHistory(), withHistory()];
  for (const one of [live, replica]) run(one, withPayloads('g', [20_000, 10]));
  const [expected, listed] = [live, replica].map(
    ({ state }) => readTransactionSync(state, 'g', 'withoutPayloads')!.definition.payloads,
  );
  expect(listed![0]).toEqual(expected![0]);
  const small = listed![1] as Uint8Array;
  expect([...small]).toEqual(Array(10).fill(2));
  expect(small.buffer).not.toBe(replica.state.get(historyKey('g'))!.buffer);
});
