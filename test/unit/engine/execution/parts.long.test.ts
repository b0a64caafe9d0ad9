// Large transactions are stored in parts. That changes what a command costs, and nothing else.

import assert from 'node:assert';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Command, OperationRequest } from '../../../../src/engine/commands/index.ts';
import { Machine } from '../../../../src/engine/machine/index.ts';
import { StateQueries } from '../../../../src/engine/queries/index.ts';
import { definitionKey, stateKey } from '../../../../src/engine/state/index.ts';
import { readTransaction } from '../../../../src/engine/store/index.ts';
import {
  type BranchResult,
  type Decision,
  hashPayload,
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
  sagaInput,
} from '../machine/fixtures.ts';

const TYPES = ['saga', 'tcc', 'xa', 'msg', 'workflow'] as const;
const WIDE_STEPS = 40;
const KIB = 1024;

/** One command, by numbers that `commandOf` makes something of. */
interface Move {
  readonly kind:
    | 'prepare'
    | 'submit'
    | 'abort'
    | 'register'
    | 'advance'
    | 'reset'
    | 'park'
    | 'postpone'
    | 'purge';
  readonly number: number;
  readonly bytes: number;
  readonly outcome: BranchResult['outcome'];
  readonly to: Decision['to'] | undefined;
  readonly waitMs: number;
}

const move: fc.Arbitrary<Move> = fc.record({
  kind: fc.constantFrom(
    ...(['prepare', 'submit', 'abort', 'reset', 'park', 'postpone', 'purge'] as const),
    ...(['register', 'register', 'register', 'register', 'register'] as const),
    ...(['advance', 'advance', 'advance', 'advance', 'advance', 'advance'] as const),
  ),
  number: fc.nat(2 * WIDE_STEPS),
  bytes: fc.constantFrom(0, 3, 300, 300, 20_000),
  outcome: fc.constantFrom('success', 'success', 'failure', 'ongoing', 'unknown'),
  to: fc.constantFrom(undefined, undefined, 'submitted', 'aborting', 'succeed', 'failed'),
  waitMs: fc.constantFrom(0, 1, 1, 40_000, 4 * DAY_MS),
});

function payload(length: number, seed = 1): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at += 1) bytes[at] = at * seed;
  return bytes;
}

function inputOf(type: TransactionType, steps: number): TransactionInput {
  const queryPrepared = 'http://client/back';
  if (type !== 'saga' && type !== 'msg') return bareInput('g', { type, queryPrepared });
  const payloads = Array.from({ length: steps }, (_, at) =>
    payload(at % 7 === 3 ? 2 * KIB : 2, at),
  );
  const custom = type === 'saga' ? { customData: '{"concurrent":true}' } : {};
  return sagaInput('g', steps, { type, queryPrepared, payloads, ...custom });
}

function registrationOf(type: TransactionType, { outcome }: Move): Registration {
  if (type === 'xa') return { kind: 'xa', url: 'http://s/xa' };
  if (type !== 'workflow') return { kind: 'tcc', confirm: 'http://s/ok', cancel: 'http://s/undo' };
  const status = outcome === 'failure' ? 'failed' : 'succeed';
  return { kind: 'workflow', op: 'action', status };
}

function requestOf(
  type: TransactionType,
  steps: number,
  given: Move,
): OperationRequest | undefined {
  const transaction = inputOf(type, steps);
  switch (given.kind) {
    case 'prepare':
      return {
        kind: type === 'workflow' ? 'prepareWorkflow' : 'prepare',
        transaction,
        defaults: DEFAULTS,
      };
    case 'submit':
      // What a submit gives besides overrides what was prepared.
      return {
        kind: 'submit',
        transaction: { ...transaction, queryPrepared: `http://client/${given.number % 2}` },
        defaults: DEFAULTS,
      };
    case 'abort':
      return { kind: 'abort', gid: 'g', type, rollbackReason: 'no' };
    case 'register':
      return {
        kind: 'registerBranch',
        gid: 'g',
        branchId: `${given.number}`,
        registration: registrationOf(type, given),
        payload: payload(given.bytes, given.number % 3),
      };
    case 'reset':
      return { kind: 'resetNextCronTime', gids: ['g'], mustExist: true };
    case 'advance':
    case 'park':
    case 'postpone':
    case 'purge':
      return undefined;
  }
}

function commandOf(replica: Replica, type: TransactionType, steps: number, given: Move): Command {
  const request = requestOf(type, steps, given);
  if (request !== undefined) {
    replica.seq += 1;
    const opId = { nodeId: 1, bootId: 1, seq: replica.seq };
    return { kind: 'operation', opId, lowestOpenSeq: replica.seq, request };
  }
  if (given.kind === 'purge') return { kind: 'purge', gids: ['g'] };
  if (given.kind === 'park') {
    return { kind: 'park', gid: 'g', reason: 'r', untilMs: replica.nowMs + 60_000 };
  }
  const expectStatus = replica.find('g')?.state.status ?? 'submitted';
  if (given.kind === 'postpone') {
    return { kind: 'postpone', gid: 'g', expectStatus, untilMs: replica.nowMs + 9 };
  }
  const { to } = given;
  return {
    kind: 'advance',
    gid: 'g',
    expectStatus,
    results: [result(given.number, given.outcome, { attempt: replica.seq + replica.index })],
    decision:
      to === undefined
        ? undefined
        : to === 'aborting'
          ? { to, reason: 'why', compensate: [given.number & ~1] }
          : to === 'failed'
            ? { to, reason: 'why' }
            : { to },
    retries: 0,
  };
}

/** Payloads are bytes of one kind or another; the transaction is what they say. */
function plain(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value ?? null, (_key, member: unknown) => {
      if (member instanceof Map) return [...member];
      const isBuffer = typeof member === 'object' && member !== null && 'data' in member;
      if (isBuffer) return hashPayload(new Uint8Array(member.data as number[]));
      return member instanceof Uint8Array ? hashPayload(member) : member;
    }),
  );
}

function recordCount(replica: Replica): number {
  const kinds = ['\x01', '\x02', '\x0a', '\x0b', '\x0c'];
  return [...replica.state.values.keys()].filter((key) => kinds.includes(key.slice(0, 1))).length;
}

describe('a transaction in parts', () => {
  test.each(TYPES)(
    'is, as a %s, what it would be if it were stored whole',
    (type) => {
      fc.assert(
        fc.property(
          fc.array(fc.array(move, { minLength: 1, maxLength: 3 }), { minLength: 3, maxLength: 60 }),
          fc.constantFrom(2, WIDE_STEPS),
          (entries, steps) => {
            const whole = new Replica({ isLarge: () => false });
            const parts = new Replica({ isLarge: () => true });
            const usual = new Replica();
            const restarted = new Replica();
            for (const moves of entries) {
              const outcomes = [whole, parts, usual, restarted].map((replica) => {
                replica.nowMs += moves[0]?.waitMs ?? 0;
                const commands = moves.map((given) => commandOf(replica, type, steps, given));
                const applied = replica.apply(...commands);
                return plain([
                  replica.find('g'),
                  applied.operations,
                  applied.changes.map(({ before, after }) => [before, after?.state]),
                ]);
              });
              // Node compares large values many times as fast as `expect`.
              assert.deepStrictEqual(outcomes[1], outcomes[0]);
              assert.deepStrictEqual(outcomes[2], outcomes[0]);
              // What is remembered between entries changes no byte.
              restarted.machine = new Machine();
            }
            expect(restarted.state.dump() === usual.state.dump()).toBe(true);
            for (const replica of [parts, usual]) {
              replica.operate({ kind: 'forceStop', gid: 'g', by: 'me', reason: '' });
              replica.nowMs += 5 * DAY_MS;
              replica.apply({ kind: 'purge', gids: ['g'] });
              expect(recordCount(replica)).toBe(0);
            }
          },
        ),
        { numRuns: 30 },
      );
    },
    120_000,
  );

  test('is read without decoding the parts that the last command has left unchanged', async () => {
    const replica = new Replica();
    replica.submit(inputOf('saga', WIDE_STEPS));
    const reader = { get: async (key: string) => replica.state.values.get(key) };
    const last = 2 * WIDE_STEPS - 1;
    replica.advance('g', 'submitted', [result(1, 'success')]);
    replica.advance('g', 'submitted', [result(last, 'success')]);
    const known = replica.machine.decodedPartsOf('g')!;

    const read = await readTransaction(reader, 'g', 'withPayloads', known);
    expect(read).toEqual(await readTransaction(reader, 'g'));
    expect(read!.state.branches[last]!.status).toBe('succeed');
    expect(read!.state.branches[1]).toBe(known.progress[0]!.value.branches[1]);
    expect(read!.definition.branches[1]).toBe(known.rows[0]!.value.branches[1]);
  });

  test('is loaded by a query from the decoded parts after the first too', async () => {
    const replica = new Replica();
    replica.submit(inputOf('saga', WIDE_STEPS));
    replica.advance('g', 'submitted', [result(1, 'success')]);
    const reader = { get: async (key: string) => replica.state.get(key), range: async () => [] };
    const clock = { monotonicMs: () => 0, after: () => assert.fail('a load waits for nothing') };
    const decodedPartsOf = (gid: string) => replica.machine.decodedPartsOf(gid);

    const read = await new StateQueries(() => reader, clock, decodedPartsOf).load('g');
    const { rows, progress } = decodedPartsOf('g')!;
    expect(read!.state.branches.at(-1)).toBe(progress[1]!.value.branches.at(-1));
    expect(read!.definition.branches.at(-1)).toBe(rows[1]!.value.branches.at(-1));
  });

  test('is read whole, however often it changes meanwhile', async () => {
    const replica = new Replica();
    replica.submit(inputOf('saga', WIDE_STEPS));
    let reads = 0;
    const reader = {
      get: async (key: string) => {
        reads += 1;
        const value = replica.state.values.get(key);
        // Between a head and its parts, between two parts, between parts and payloads.
        if (reads < 9 && reads % 2 === 0) {
          replica.advance('g', 'submitted', [result(2 * reads + 1, 'success')]);
        }
        return value;
      },
    };
    const read = await readTransaction(reader, 'g');
    expect(plain(read)).toEqual(plain(replica.find('g')));
    expect(await readTransaction(reader, 'unknown')).toBeUndefined();
    replica.state.values.delete(
      [...replica.state.values.keys()].find((key) => key.startsWith('\x0b')) ?? '',
    );
    await expect(readTransaction(reader, 'g')).rejects.toThrow('lacks one of its parts');
  });
});

describe.each([
  ['adds a row', 10],
  ['moves the transaction into parts', 20 * KIB],
])('an entry that %s between the reads of the two records', (_what, length) => {
  test.each([
    ['definition', definitionKey('g')],
    ['state', stateKey('g')],
  ])('is seen whole by a reader that has got the old %s', async (_record, oldKey) => {
    const replica = new Replica();
    replica.prepare(bareInput('g', { type: 'tcc' }));
    const old = new Map([[oldKey, replica.state.get(oldKey)]]);
    const registration = { kind: 'tcc', confirm: 'http://a/ok', cancel: 'http://a/no' } as const;
    replica.operate({
      kind: 'registerBranch',
      gid: 'g',
      branchId: '01',
      registration,
      payload: payload(length),
    });
    const stuck = { get: async (key: string) => old.get(key) ?? replica.state.get(key) };
    await expect(readTransaction(stuck, 'g')).rejects.toThrow('lacks a record that fits');
    const overtaken = { get: (key: string) => stuck.get(key).finally(() => old.delete(key)) };
    expect(plain(await readTransaction(overtaken, 'g'))).toEqual(plain(replica.find('g')));
  });
});

describe('what a command writes', () => {
  function registered(branchId: string, given: Uint8Array): OperationRequest {
    const registration = { kind: 'tcc', confirm: 'http://a/ok', cancel: 'http://a/no' } as const;
    return { kind: 'registerBranch', gid: 'g', branchId, registration, payload: given };
  }

  function bytesOf(replica: Replica, run: () => unknown): number {
    const before = replica.state.bytesPut;
    run();
    return replica.state.bytesPut - before;
  }

  test('TP1: does not grow with the payloads that were registered before it', () => {
    const replica = new Replica();
    replica.prepare(bareInput('g', { type: 'tcc' }));
    const large = payload(3_900_000);
    expect(replica.operate(registered('first', large)).kind).toBe('success');
    for (let at = 0; at < 300; at += 1) {
      const written = bytesOf(replica, () => replica.operate(registered(`${at}`, bytes(''))));
      expect(written).toBeLessThan(16 * KIB);
    }
    // A repeat is known by its content, though that is not read.
    const repeat = bytesOf(replica, () => {
      expect(replica.operate(registered('first', large)).kind).toBe('success');
    });
    expect(repeat).toBeLessThan(KIB);
    const other = payload(3_900_000);
    other[3_000_000] = 7;
    expect(replica.operate(registered('first', other)).kind).toBe('failure');
  });

  test('TP2: does not grow with the ids that were registered before it', () => {
    const replica = new Replica();
    replica.prepare(bareInput('g', { type: 'tcc' }));
    for (let at = 0; at < 1_000; at += 1) {
      const branchId = `${at}`.padEnd(1_000, 'x');
      const written = bytesOf(replica, () => replica.operate(registered(branchId, bytes('1'))));
      expect(written).toBeLessThan(160 * KIB);
    }
  });

  test('is bounded where every row has a trace', () => {
    const replica = new Replica();
    replica.submit(inputOf('saga', 1_000));
    const detail = 'x'.repeat(KIB);
    const rows = Array.from({ length: 1_000 }, (_, step) => 2 * step + 1);
    for (let attempt = 1; attempt <= 7; attempt += 1) {
      const results = rows.map((row) => result(row, 'unknown', { attempt, detail }));
      replica.advance('g', 'submitted', results);
    }
    const one = result(501, 'unknown', { attempt: 8, detail: `last ${detail}` });
    const written = bytesOf(replica, () => replica.advance('g', 'submitted', [one]));
    expect(written).toBeLessThan(64 * KIB);
    const progress = replica.get('g').state.branches[501];
    expect(progress?.attemptCount).toBe(8);
    expect(progress?.lastAttempts.at(-1)?.detail).toContain('last xxx');
  });
});

test('forgetting many large transactions takes several commands, none of them long', () => {
  const replica = new Replica();
  const gids = Array.from({ length: 8 }, (_, at) => `g${at}`);
  for (const gid of gids) {
    const payloads = Array.from({ length: 900 }, () => payload(300));
    replica.submit(sagaInput(gid, 900, { payloads }));
    replica.operate({ kind: 'forceStop', gid, by: 'me', reason: '' });
  }
  replica.nowMs += 4 * DAY_MS;
  const left: number[] = [];
  while (gids.some((gid) => replica.find(gid) !== undefined) && left.length < 9) {
    replica.apply({ kind: 'purge', gids });
    left.push(gids.filter((gid) => replica.find(gid) !== undefined).length);
  }
  expect(left).toEqual([5, 2, 0]);
  expect(replica.state.keys({ gte: '\x01', lt: '\x07' })).toEqual([]);
  expect(replica.state.keys({ gte: '\x0a', lt: '\x0d' })).toEqual([]);
});

test('payloads are hashed as MurmurHash3_x86_128 does', () => {
  const text = 'The quick brown fox jumps over the lazy dog';
  expect(hashPayload(bytes(text))).toBe('2f1583c3ecee2c675d7bf66ce5e91d2c');
  expect(hashPayload(bytes(''))).toBe('0'.repeat(32));
  // Wherever the bytes lie.
  expect(hashPayload(bytes(`__${text}`).subarray(2))).toBe(hashPayload(bytes(text)));
});
