// Looking at a transaction costs in proportion to its rows, whatever it is waiting for: a request that
// makes thousands of rows must not make every later look take seconds.

import { expect, test } from 'vitest';
import { createPatterns, type UncommittedProgress } from '../../../../src/engine/patterns/index.ts';
import {
  type BranchProgress,
  dtmKindOf,
  type Transaction,
  type TransactionInput,
} from '../../../../src/engine/transaction/index.ts';
import { bareInput, bytes, DEFAULTS, result, START_MS, sagaInput } from '../machine/fixtures.ts';

/** The same array, which counts how often an element is read. */
function counted<T>(items: readonly T[], count: { reads: number }): readonly T[] {
  return new Proxy(items, {
    get(target, key, receiver) {
      if (typeof key === 'string' && key !== 'length') count.reads += 1;
      return Reflect.get(target, key, receiver) as unknown;
    },
  });
}

class CountedMap<K, V> extends Map<K, V> {
  reads = 0;

  override has(key: K): boolean {
    this.reads += 1;
    return super.has(key);
  }
}

/** Reads of rows by one look at the transaction and one question for its due time. */
function readsOf(
  input: TransactionInput,
  made: (row: number) => Partial<BranchProgress>,
  heldRows: readonly number[] = [3],
): number {
  const pattern = createPatterns()[dtmKindOf(input.type)];
  if (pattern === undefined) throw new Error('there is no such pattern');
  const at = { timeMs: START_MS, term: 1, submitted: true };
  const created = pattern.create(input, DEFAULTS, at);
  const count = { reads: 0 };
  const rows = created.state.branches.map((progress, row) => ({ ...progress, ...made(row) }));
  const transaction: Transaction = {
    definition: {
      ...created.definition,
      branches: counted(created.definition.branches, count),
    },
    state: { ...created.state, branches: counted(rows, count) },
  };
  const held = new CountedMap(heldRows.map((row) => [row, result(row, 'success')]));
  const pending: UncommittedProgress = {
    drivenSinceAccepted: true,
    started: new Set(),
    inflight: new Set([1]),
    uncommittedResults: held,
    commitEachResult: false,
  };
  pattern.next(transaction, START_MS + 60_000, pending);
  pattern.dueMs(transaction, START_MS + 60_000);
  return count.reads + held.reads;
}

const attempted = {
  attemptCount: 1,
  unknownCount: 1,
  retryAtMs: START_MS + 20_000,
  firstAttempts: [result(1, 'unknown')],
};

function wideMessage(rows: number): TransactionInput {
  return {
    ...bareInput('g', { type: 'msg', options: { concurrent: true } }),
    steps: Array.from({ length: rows }, () => ({ action: 'http://a/in', compensate: '' })),
    payloads: Array.from({ length: rows }, () => bytes('1')),
  };
}

const concurrent = { customData: '{"concurrent":true}' };
const wide: Readonly<Record<string, (rows: number) => TransactionInput>> = {
  'a concurrent saga': (rows) => sagaInput('g', rows, concurrent),
  'a concurrent saga with a retry limit': (rows) =>
    sagaInput('g', rows, { ...concurrent, options: { retryLimit: 1_000_000 } }),
  'a saga in sequence': (rows) => sagaInput('g', rows),
  'a concurrent message': wideMessage,
};

test.each(Object.entries(wide))('%s: twice the rows are twice the work', (_name, inputOf) => {
  for (const made of [() => ({}), () => attempted]) {
    const few = readsOf(inputOf(200), made);
    const many = readsOf(inputOf(400), made);
    expect(many).toBeLessThan(few * 2.1);
    expect(many).toBeLessThan(400 * 50);
  }
});

test('a step that many wait for is looked at once, not once for each of them', () => {
  // Three layers: each step of the second waits for all of the first, each of the third for the second.
  const layered = (width: number): TransactionInput => {
    const orders: Record<string, readonly number[]> = {};
    const layer = (number: number) => Array.from({ length: width }, (_, at) => number * width + at);
    for (const step of layer(1)) orders[step] = layer(0);
    for (const step of layer(2)) orders[step] = layer(1);
    return sagaInput('g', 3 * width, { customData: JSON.stringify({ concurrent: true, orders }) });
  };
  for (const width of [10, 40]) {
    const firstEnded = (row: number) =>
      row < 2 * width ? { status: 'succeed' as const } : { status: 'prepared' as const };
    const secondHeld = Array.from({ length: width }, (_, at) => 2 * (width + at) + 1);
    const reads = readsOf(layered(width), firstEnded, secondHeld);
    const orderCount = 2 * width * width;
    expect(reads).toBeLessThan(10 * orderCount + 300 * width);
  }
});
