// The assertions of the state machine, violated on purpose.

import { describe, expect, it } from 'vitest';
import { assertValidChange } from '../../../../src/engine/execution/assertions.ts';
import { Sessions, StepLimiter, shift } from '../../../../src/engine/execution/index.ts';
import { createPatterns, type Pattern } from '../../../../src/engine/patterns/index.ts';
import {
  dtmKindOf,
  isFinal,
  type Repair,
  TRANSACTION_STATUSES,
  type Transaction,
  type TransactionState,
  type TransactionType,
} from '../../../../src/engine/transaction/index.ts';
import { InvariantViolation } from '../../../../src/raft/index.ts';
import { bareInput, MemoryState, Replica, START_MS, sagaInput } from '../machine/fixtures.ts';

type Fields = Partial<TransactionState>;

function transactionWith(fields: Fields, type: TransactionType = 'saga'): Transaction {
  const replica = new Replica();
  replica.submit(sagaInput('g', 1));
  const { definition, state } = replica.get('g');
  const dueMs = isFinal(fields.status ?? state.status) ? undefined : START_MS;
  return {
    definition: { ...definition, type, kind: dtmKindOf(type) },
    state: { ...state, type, dueMs, ...fields },
  };
}

function repairs(seq: number, action: Repair['action']): Fields {
  const unset = { jobId: undefined, row: undefined, payloadBefore: undefined };
  return { repairs: [{ seq, action, atMs: START_MS, by: 'ann', reason: '', ...unset }] };
}

/** The changes of status that pass, apart from those of a prepared transaction. */
function transitions(type: TransactionType, before: Fields, after: Fields): readonly string[] {
  return TRANSACTION_STATUSES.filter((from) => from !== 'prepared').flatMap((from) =>
    TRANSACTION_STATUSES.filter((to) => to !== from).flatMap((to) => {
      try {
        assertValidChange(
          transactionWith({ ...before, status: from }, type),
          transactionWith({ ...after, status: to }, type),
        );
        return [`${from} ${to}`];
      } catch (error) {
        if (error instanceof InvariantViolation) return [];
        throw error;
      }
    }),
  );
}

describe('a change of a transaction', () => {
  const ENDS = ['submitted succeed', 'aborting failed'];
  const REVERSALS = ['submitted aborting', 'submitted failed', 'aborting submitted'];

  it.each<[string, TransactionType, Fields, Fields, string[]]>([
    ['a TCC', 'tcc', {}, {}, []],
    ['a saga', 'saga', {}, {}, ['submitted aborting']],
    ['a force stop', 'tcc', {}, { forced: { by: 'ann', reason: '' } }, ['submitted failed']],
    ['a reversal', 'tcc', {}, repairs(1, 'reverse'), REVERSALS],
    ['an earlier reversal', 'tcc', repairs(1, 'reverse'), repairs(1, 'reverse'), []],
    ['another repair', 'tcc', {}, repairs(1, 'abort'), []],
  ])('TA1: allows only the transitions of %s', (_, type, before, after, more) => {
    expect(transitions(type, before, after).toSorted()).toEqual([...ENDS, ...more].sort());
  });

  const lease = (seq: number): Fields => ({ lease: { run: 'r', untilMs: 1, term: 1, seq } });

  it.each<[string, Fields, Fields]>([
    ['TA2: the identity', {}, { gid: 'other' }],
    ['TA2: the identity', {}, { type: 'msg' }],
    ['TA2: the identity', {}, { createTimeMs: START_MS + 1 }],
    ['TA2: a definition', { gid: 'other' }, { gid: 'other' }],
    ['TA3: rows', {}, { branches: [] }],
    ['TA4: the due time', {}, { dueMs: undefined }],
    ['TA4: the due time', {}, { status: 'succeed', dueMs: START_MS }],
    ['TA5: a counter', { lineage: { generation: 2 } }, {}],
    ['TA5: a counter', repairs(2, 'retry'), repairs(1, 'retry')],
    ['TA5: a counter', lease(2), lease(1)],
  ])('violates %s (%#)', (message, before, after) => {
    const change = () => assertValidChange(transactionWith(before), transactionWith(after));
    expect(change).toThrow(message);
  });

  it('TA5: removes rows only in a new generation', () => {
    const emptied = (fields: Fields): Transaction => {
      const { definition, state } = transactionWith({ ...fields, branches: [] });
      return { definition: { ...definition, branches: [] }, state };
    };
    const before = transactionWith(repairs(1, 'retry'));
    expect(() => assertValidChange(before, emptied(repairs(1, 'retry')))).toThrow('TA5');
    expect(() => assertValidChange(before, emptied({ lineage: { generation: 2 } }))).not.toThrow();
  });

  it('TA3: can still stop one whose stored records do not match', () => {
    const forced = { by: 'ann', reason: '' };
    const stopped = transactionWith({ branches: [], status: 'failed', forced });
    expect(() => assertValidChange(transactionWith({ branches: [] }), stopped)).not.toThrow();
  });
});

describe('a violation', () => {
  /** A submitted TCC on a state that can roll back, as a leader's can. */
  function submittedTcc(bug: Partial<Pattern>): Replica {
    const patterns = createPatterns();
    const replica = new Replica({ patterns: { ...patterns, tcc: { ...patterns.tcc!, ...bug } } });
    const { values } = replica.state;
    const savepoint = () => {
      const saved = [...values];
      return (): void => {
        values.clear();
        for (const [key, value] of saved) values.set(key, value);
      };
    };
    Object.assign(replica.state, { savepoint });
    replica.submit(bareInput('g', { type: 'tcc' }));
    return replica;
  }

  it('SM2: in a decision parks its transaction with its status, and no other', () => {
    const replica = submittedTcc({ checkDecision: (_, decision) => decision });
    const decision = { to: 'aborting', reason: 'bug', compensate: [] } as const;
    const { faults } = replica.advance('g', 'submitted', [], decision);
    expect(faults).toEqual([{ gid: 'g', fault: expect.any(InvariantViolation) as unknown }]);
    expect(replica.get('g').state).toMatchObject({ status: 'submitted', parked: { count: 1 } });
    expect(replica.submit(sagaInput('next', 1)).kind).toBe('success');
  });

  it('SM2: in an operation fails its request, and changes nothing', () => {
    const replica = submittedTcc({
      abort: ({ definition, state }) => ({
        result: { kind: 'failure', message: 'not sent' },
        after: { definition, state: { ...state, status: 'aborting' } },
      }),
    });
    const before = replica.get('g');
    const result = replica.operate({ kind: 'abort', gid: 'g', type: 'tcc', rollbackReason: '' });
    expect(result).toEqual({ kind: 'error', message: 'nothing was changed: internal error' });
    expect(replica.get('g')).toEqual(before);
  });
});

it('a session takes no result of an operation that it would not admit', () => {
  const sessions = new Sessions(new MemoryState());
  sessions.open(1, 2);
  sessions.admit({ nodeId: 1, bootId: 2, seq: 5 }, 5);
  const result = { kind: 'error', message: '' } as const;
  expect(() => sessions.remember({ nodeId: 1, bootId: 1, seq: 6 }, result)).toThrow('SN1');
  expect(() => sessions.remember({ nodeId: 1, bootId: 2, seq: 4 }, result)).toThrow('SN2');
});

it('neither permits nor the length of a queue become negative', () => {
  const state = new MemoryState();
  const limiter = new StepLimiter(state, 'http://a:80', { timeMs: START_MS, term: 1 });
  expect(() => limiter.start('g', [''], -1, START_MS)).toThrow(InvariantViolation);
  expect(() => shift(state, limiter.queueOf('worker', ['']))).toThrow(InvariantViolation);
});
