// The index keys and the cache of the transaction table.

import { expect, it } from 'vitest';
import { transactionWriter } from '../../../../src/engine/execution/index.ts';
import {
  activeRange,
  isIndexKey,
  rowsKey,
  startSearchIndex,
} from '../../../../src/engine/state/index.ts';
import {
  bareInput,
  MemoryState,
  Replica,
  result,
  START_MS,
  sagaInput,
} from '../machine/fixtures.ts';

const labelled = (team: string) => ({ options: { extensions: { name: 'pay', labels: { team } } } });
const indexKeysOf = ({ values }: MemoryState) => [...values.keys()].filter(isIndexKey).sort();

it('TT1, KS3: after any change, the index keys are those of a fresh write', () => {
  const replica = new Replica();
  startSearchIndex(replica.state, START_MS - 1);
  const changes = [
    () => replica.prepare(sagaInput('g', 1, labelled('a'))),
    // The status and a term change.
    () => replica.submit(bareInput('g', labelled('b'))),
    // The due key changes and a stuck key is added, but the terms stay.
    () => replica.advance('g', 'submitted', [result(1, 'unknown', { retryAtMs: START_MS + 77 })]),
    // No key changes.
    () =>
      replica.apply({
        kind: 'postpone',
        gid: 'g',
        expectStatus: 'submitted',
        untilMs: START_MS + 77,
      }),
    () =>
      replica.advance('g', 'submitted', [result(1, 'success', { attempt: 2 })], { to: 'succeed' }),
  ];
  const counts = changes.map((change) => {
    change();
    const fresh = new MemoryState();
    startSearchIndex(fresh, START_MS - 1);
    transactionWriter(fresh, replica.nowMs)(replica.get('g'));
    expect(indexKeysOf(replica.state)).toEqual(indexKeysOf(fresh));
    return `${indexKeysOf(fresh).length} keys, ${replica.state.keys(activeRange()).length} due`;
  });
  expect(counts).toEqual([
    '4 keys, 1 due',
    '4 keys, 1 due',
    '5 keys, 1 due',
    '5 keys, 1 due',
    '4 keys, 0 due',
  ]);
});

it.each([
  ['TT3, TT4: two records', 1, false],
  ['TP3, TT4: parts', 40, true],
])('%s are read anew when another leader has changed them', (_, stepCount, hasParts) => {
  const [replica, other] = [new Replica(), new Replica()];
  replica.submit(sagaInput('g', stepCount));
  replica.advance('g', 'submitted', [result(1, 'unknown')]);
  const { machine } = replica;
  replica.machine = other.machine;
  replica.advance('g', 'submitted', [result(1, 'unknown', { attempt: 2 })]);
  replica.machine = machine;
  replica.advance('g', 'submitted', [result(1, 'unknown', { attempt: 3 })]);
  expect(replica.get('g').state.branches[1]?.attemptCount).toBe(3);
  expect(replica.state.values.has(rowsKey('g', 0))).toBe(hasParts);
});
