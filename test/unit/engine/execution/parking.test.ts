// A transaction whose pattern fails is put aside, and nothing else stops for it.

import { describe, expect, test } from 'vitest';
import type { Command } from '../../../../src/engine/commands/index.ts';
import { describeTransaction } from '../../../../src/engine/descriptions/index.ts';
import { parkedUntilMs } from '../../../../src/engine/execution/index.ts';
import { Machine } from '../../../../src/engine/machine/index.ts';
import { createPatterns, type Pattern } from '../../../../src/engine/patterns/index.ts';
import { activeRange, dueOfKey } from '../../../../src/engine/state/index.ts';
import {
  dtmKindOf,
  type Registration,
  type TransactionInput,
  type TransactionType,
} from '../../../../src/engine/transaction/index.ts';
import {
  bareInput,
  bytes,
  DAY_MS,
  DEFAULTS,
  Replica,
  result,
  START_MS,
  sagaInput,
} from '../machine/fixtures.ts';

const MINUTE_MS = 60_000;
const TYPES: readonly TransactionType[] = ['saga', 'tcc', 'xa', 'msg', 'workflow'];

function park(replica: Replica, gid = 'g', untilMs = replica.nowMs + MINUTE_MS) {
  const command: Command = { kind: 'park', gid, reason: 'next failed: no row 7', untilMs };
  return replica.apply(command);
}

function inputOf(type: TransactionType, gid = 'g'): TransactionInput {
  return type === 'saga' || type === 'msg'
    ? sagaInput(gid, 2, { type })
    : bareInput(gid, { type, queryPrepared: 'http://client/back' });
}

function register(replica: Replica, type: 'tcc' | 'xa', branchId: string) {
  const registration: Registration =
    type === 'tcc'
      ? { kind: type, confirm: 'http://a/ok', cancel: 'http://a/no' }
      : { kind: type, url: 'http://a/xa' };
  const branch = { gid: 'g', branchId, registration, payload: bytes('1') };
  return replica.operate({ kind: 'registerBranch', ...branch });
}

/** Prepared, with a branch where those are registered; sagas and messages are submitted. */
function started(type: TransactionType): Replica {
  const replica = new Replica();
  const transaction = inputOf(type);
  if (type === 'workflow') {
    replica.operate({ kind: 'prepareWorkflow', transaction, defaults: DEFAULTS });
  } else if (type === 'saga' || type === 'msg') {
    replica.submit(transaction);
  } else {
    replica.prepare(transaction);
    register(replica, type, '01');
  }
  return replica;
}

function dueTimes(replica: Replica): readonly number[] {
  return replica.state.keys(activeRange()).map((key) => dueOfKey(key).dueMs);
}

describe('a parked transaction', () => {
  test.each(TYPES)('PK1: of type %s is due when it is driven again, and else as it was', (type) => {
    const replica = started(type);
    const before = replica.get('g');
    replica.nowMs += 5;
    expect(park(replica).changes).toMatchObject([{ gid: 'g', before: before.state.status }]);
    const untilMs = replica.nowMs + MINUTE_MS;
    const { definition, state } = replica.get('g');
    expect(definition).toEqual(before.definition);
    expect(state).toEqual({
      ...before.state,
      updateTimeMs: replica.nowMs,
      acceptedTerm: 0,
      dueMs: untilMs,
      parked: {
        cause: 'fault',
        reason: 'next failed: no row 7',
        atMs: replica.nowMs,
        untilMs,
        count: 1,
      },
    });
    expect(dueTimes(replica)).toEqual([untilMs]);
  });

  test('records results and stays parked until its time', () => {
    const replica = started('saga');
    park(replica);
    const untilMs = replica.nowMs + MINUTE_MS;
    replica.nowMs += MINUTE_MS - 1;
    replica.advance('g', 'submitted', [result(1, 'success')]);
    expect(replica.rows('g')).toBe('prepared succeed prepared prepared');
    expect(replica.get('g').state).toMatchObject({ dueMs: untilMs, parked: { count: 1 } });
    replica.nowMs += 1;
    replica.advance('g', 'submitted', [result(3, 'unknown')]);
    expect(replica.get('g').state.parked).toBeUndefined();
    expect(dueTimes(replica)).toEqual([START_MS + 10_000]);
  });

  test('is parked once by two leaders, and for longer each time that it fails again', () => {
    const replica = started('saga');
    park(replica);
    expect(park(replica, 'g', replica.nowMs + 2 * MINUTE_MS).changes).toEqual([]);
    replica.nowMs += MINUTE_MS;
    park(replica);
    expect(replica.get('g').state.parked?.count).toBe(2);
    const waits = [undefined, 1, 2, 5, 10, 11, 12, 4000].map(
      (count) => (parkedUntilMs(count, 7) - 7) / MINUTE_MS,
    );
    expect(waits).toEqual([1, 2, 4, 32, 1024, 1440, 1440, 1440]);
  });

  test('PK2: is driven at once when somebody asks for it', () => {
    const asked: readonly ((replica: Replica) => unknown)[] = [
      (replica) => replica.operate({ kind: 'resetNextCronTime', gids: ['g'], mustExist: true }),
      (replica) => replica.submit(inputOf('saga')),
    ];
    for (const ask of asked) {
      const replica = started('saga');
      park(replica);
      replica.nowMs += 9;
      ask(replica);
      expect(replica.get('g').state.parked).toBeUndefined();
      expect(dueTimes(replica)).toEqual([replica.nowMs]);
    }
  });

  test('takes what its client decides', () => {
    const replica = started('tcc');
    park(replica);
    expect(register(replica, 'tcc', '02').kind).toBe('success');
    expect(replica.get('g').state.parked).toBeDefined();
    expect(replica.submit(inputOf('tcc')).kind).toBe('success');
    expect(replica.get('g').state).toMatchObject({ status: 'submitted', parked: undefined });
  });

  test('can be stopped by force; what is finished or unknown is never parked', () => {
    const replica = started('saga');
    park(replica);
    replica.operate({ kind: 'forceStop', gid: 'g', by: 'me', reason: '' });
    expect(replica.get('g').state).toMatchObject({ status: 'failed', parked: undefined });
    expect(park(replica).changes).toEqual([]);
    expect(park(replica, 'unknown').changes).toEqual([]);
  });

  test('says why and until when', () => {
    const replica = started('saga');
    park(replica);
    expect(describeTransaction(replica.get('g'), replica.nowMs)).toMatchObject({
      waitingFor: 'the next attempt to run it, which failed: next failed: no row 7',
      untilMs: replica.nowMs + MINUTE_MS,
    });
  });
});

describe('a pattern that throws while a command is applied', () => {
  const input = (type: TransactionType, gid: string) => inputOf(type, gid);

  function withFault(type: TransactionType, names: readonly (keyof Pattern)[]): Replica {
    const patterns = createPatterns();
    const kind = dtmKindOf(type);
    const pattern = patterns[kind];
    if (pattern === undefined) throw new Error(`no pattern ${type}`);
    const broken = Object.fromEntries(
      names.map((name) => [
        name,
        () => {
          throw new TypeError('a fault in the pattern');
        },
      ]),
    );
    const replica = started(type);
    const faulty = { ...patterns, [kind]: { ...pattern, ...broken } };
    return Object.assign(replica, { machine: new Machine({ patterns: faulty }) });
  }

  test.each(TYPES)('refuses a new %s, and stores nothing', (type) => {
    for (const name of ['validate', 'create', 'dueMs'] as const) {
      const replica = withFault(type, [name]);
      const before = replica.state.keys({ gte: '\x01', lt: '\x07' });
      const transaction = input(type, 'new');
      const kind = type === 'workflow' ? 'prepareWorkflow' : 'prepare';
      expect(replica.operate({ kind, transaction, defaults: DEFAULTS })).toEqual({
        kind: 'error',
        message: `nothing was changed: the rules of trans type '${type}' failed in ${name}`,
      });
      expect(replica.state.keys({ gte: '\x01', lt: '\x07' })).toEqual(before);
    }
  });

  test.each(TYPES)('parks a %s whose due time it cannot say, with what was recorded', (type) => {
    const replica = withFault(type, ['dueMs']);
    const { status } = replica.get('g').state;
    const applied = replica.advance('g', status, [result(0, 'unknown')]);
    const { state } = replica.get('g');
    expect(state.branches[0]?.attemptCount).toBe(1);
    expect(state).toMatchObject({
      status,
      parked: { reason: `the rules of trans type '${type}' failed in dueMs`, count: 1 },
      dueMs: replica.nowMs + MINUTE_MS,
    });
    expect(applied.faults).toMatchObject([{ gid: 'g' }]);
  });

  test('A5: keeps the results when it cannot check the decision that came with them', () => {
    const replica = withFault('saga', ['checkDecision']);
    replica.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
    expect(replica.rows('g')).toBe('prepared succeed prepared prepared');
    expect(replica.get('g').state).toMatchObject({ status: 'submitted', parked: { count: 1 } });
    replica.nowMs += MINUTE_MS;
    replica.advance('g', 'submitted', [], { to: 'succeed' });
    expect(replica.get('g').state.parked).toMatchObject({
      count: 2,
      untilMs: replica.nowMs + 2 * MINUTE_MS,
    });
  });

  test('never records an action whose compensation it cannot name', () => {
    const replica = withFault('saga', ['compensationOf']);
    replica.advance('g', 'submitted', [], { to: 'aborting', reason: 'r', compensate: [] });
    replica.advance('g', 'aborting', [result(1, 'success')]);
    expect(replica.rows('g')).toBe('prepared prepared prepared prepared');
    expect(replica.get('g').state.parked?.reason).toContain('compensationOf');
  });

  test('parks it once, however often its leader tries to record what cannot be recorded', () => {
    const replica = withFault('saga', ['compensationOf']);
    replica.advance('g', 'submitted', [], { to: 'aborting', reason: 'r', compensate: [] });
    replica.advance('g', 'aborting', [result(1, 'success')]);
    const { parked } = replica.get('g').state;
    replica.nowMs += 1000;
    replica.advance('g', 'aborting', [result(1, 'success')]);
    expect(replica.get('g').state.parked).toEqual(parked);
  });

  test.each(TYPES)('does not keep anybody from stopping a %s by force', (type) => {
    const names: readonly (keyof Pattern)[] = [
      'validate',
      'create',
      'checkDecision',
      'compensationOf',
      'dueMs',
      'failureEndsRow',
      'next',
    ];
    const replica = withFault(type, names);
    const stop = { kind: 'forceStop', gid: 'g', by: 'me', reason: '' } as const;
    expect(replica.operate(stop).kind).toBe('success');
    replica.nowMs += 4 * DAY_MS;
    replica.apply({ kind: 'purge', gids: ['g'] });
    expect(replica.find('g')).toBeUndefined();
  });
});

test('postponing changes the time at which it is due, and nothing else', () => {
  const replica = new Replica();
  replica.submit(sagaInput('g', 2));
  const before = replica.get('g');
  const untilMs = replica.nowMs + 5 * MINUTE_MS;
  const postpone = (expectStatus: 'submitted' | 'prepared'): unknown =>
    replica.apply({ kind: 'postpone', gid: 'g', expectStatus, untilMs });
  postpone('prepared');
  expect(replica.get('g')).toEqual(before);
  postpone('submitted');
  expect(replica.get('g')).toEqual({
    ...before,
    state: { ...before.state, dueMs: untilMs },
  });
});
