// Keys survive every form in which a transaction or a command is stored.

import { expect, it } from 'vitest';
import type { Command } from '../../../../src/engine/commands/index.ts';
import {
  decodeTransaction,
  encodeDefinition,
  encodeState,
} from '../../../../src/engine/state/index.ts';
import { type IdempotencyKey, SENDER } from '../../../../src/engine/transaction/index.ts';
import { decodeCommand, encodeCommand } from '../../../../src/engine/wire/index.ts';
import { Replica, result, START_MS } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';
import { KEYED, keyedInput } from '../machine/keyed-fixtures.ts';

const ADVANCE = {
  kind: 'advance',
  gid: 'g',
  expectStatus: 'submitted',
  results: [],
  decision: undefined,
  retries: 0,
} as const satisfies Command;
const SEND_INTENT = { ...ADVANCE, keys: { sendIntents: [1], unsent: [] } };

it.each([ADVANCE, SEND_INTENT, { ...ADVANCE, keys: { sendIntents: [], unsent: [3, 70_001] } }])(
  'an advance keeps its keys, or has none: %j',
  (command) => {
    expect(decodeCommand(encodeCommand(command))).toStrictEqual(command);
  },
);

it('a forwarded result and a stored attempt keep their evidence', () => {
  const evidence = { error: { kind: 'http_404', delivery: 'indirect' }, receipt: '01' } as const;
  const command = { ...ADVANCE, results: [result(3, 'ongoing'), result(1, 'unknown', evidence)] };
  expect(decodeCommand(encodeCommand(command))).toEqual(command);
  const node = new Replica();
  node.submit(keyedInput([{}, {}]));
  node.advance('g', 'submitted', command.results);
  const { definition, state } = node.get('g');
  const read = decodeTransaction(encodeDefinition(definition), encodeState(state));
  expect(read.state.branches[1]!.firstAttempts).toMatchObject([evidence]);
});

it('a row keeps every field of its key', () => {
  const key: Required<IdempotencyKey> = {
    call: { header: 'K', lookup: { url: 'http://s0/ü' }, inputs: { id: '/id' }, refusedBy: [402] },
    generation: 2,
    repairSeq: 3,
    sinceMs: START_MS,
    term: 4,
    behindMs: 5,
    sender: SENDER.oldCluster,
    closedMs: START_MS + 1,
    isSkipped: true,
    originMs: START_MS + 2,
    checkedForMs: START_MS + 3,
  };
  const node = new Replica();
  node.submit(keyedInput([{}]));
  const { definition, state } = node.get('g');
  const branches = state.branches.with(1, { ...state.branches[1]!, key });
  const read = decodeTransaction(encodeDefinition(definition), encodeState({ ...state, branches }));
  expect(read.state.branches).toStrictEqual(branches);
});

it('a state has the same bytes whatever the order of its JSON fields', () => {
  const node = new Replica();
  node.submit(keyedInput([{}]));
  const { state } = node.get('g');
  const encodedWith = (order: <T extends object>(value: T) => T) => {
    const row = state.branches[1]!;
    const details = order({ child: 'c', nowMs: 1 });
    const key = order({ call: { header: 'K' }, generation: 0, sender: 1 });
    const branches = state.branches.with(1, { ...row, key, details });
    return encodeState({ ...state, branches, lineage: order({ generation: 2, startMs: 1 }) });
  };
  const reversed = <T extends object>(value: T) =>
    Object.fromEntries(Object.entries(value).reverse()) as T;
  expect(encodedWith(reversed)).toEqual(encodedWith((value) => value));
});

it.each([1, 300])('a saga of %i steps keeps its keys, also in the history', (count) => {
  const node = new WithHistory().expire(0);
  node.submit(keyedInput(Array.from({ length: count }, () => KEYED)));
  node.apply(SEND_INTENT);
  const keys = () => node.get('g').state.branches.map(({ key }) => key);
  expect(keys()[1]).toEqual({
    call: KEYED.provider,
    generation: 0,
    term: 1,
    sender: 1,
    sinceMs: START_MS,
  });
  const decision = { to: 'aborting', reason: '', compensate: [0] } as const;
  node.advance('g', 'submitted', [result(1, 'failure')], decision);
  const before = keys();
  expect(before.filter((key) => key?.isSkipped)).toHaveLength(count);
  node.advance('g', 'aborting', [], { to: 'failed', reason: '' });
  expect([node.placeOf('g'), keys()]).toEqual(['history', before]);
});

it('a fault puts the keys of a transaction in doubt, also if it is parked already', () => {
  const node = new Replica();
  node.submit(keyedInput([KEYED]));
  const park = { kind: 'park', gid: 'g', reason: 'fault', untilMs: START_MS + 60_000 } as const;
  node.apply(park, SEND_INTENT, park);
  expect(node.get('g').state.branches[1]?.key?.sender).toBe(SENDER.unknown);
});
