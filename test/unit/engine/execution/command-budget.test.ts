// The hard limit on the effects of one command.

import { expect, it } from 'vitest';
import { adminCommand } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR, type StatusListener } from '../../../../src/engine/commands/index.ts';
import { CommandBudget, CommandTooLargeError } from '../../../../src/engine/execution/index.ts';
import { ENTRY_BYTES_MAX } from '../../../../src/engine/replica/index.ts';
import type { MutableState } from '../../../../src/engine/state/index.ts';
import { DEFAULTS, Replica, result, sagaInput } from '../machine/fixtures.ts';

const MIB = 2 ** 20;
const VALUE = new Uint8Array(MIB);

function write(state: MutableState, mebibytes: number) {
  for (let at = 0; at < mebibytes; at += 1) state.put(`\x7f${at}`, VALUE);
}

const flood = adminCommand({
  name: 'flood',
  needs: null,
  run({ state }, mebibytes: number) {
    write(state, mebibytes);
    return { kind: 'done', result: null };
  },
});

function replica() {
  const statusListener = (): StatusListener => ({
    forget: () => undefined,
    statusChanged: (state, _before, after) =>
      write(state, after.state.status === 'succeed' ? 33 : 0),
  });
  const node = new Replica({ features: [{ commands: [flood], statusListener }] });
  const { values } = node.state;
  const savepoint = () => {
    const saved = new Map(values);
    return () => {
      values.clear();
      for (const [key, value] of saved) values.set(key, value);
    };
  };
  Object.assign(node.state, { savepoint });
  return node;
}

const flooding = (mebibytes: number) =>
  ({
    kind: 'directive',
    name: 'flood',
    input: `${mebibytes}`,
    actor: CLUSTER_ACTOR,
    reason: '',
  }) as const;

it('CB2, P8: an oversized request changes nothing, and its neighbours in the entry succeed', () => {
  const node = replica();
  const submit = (gid: string) =>
    ({ kind: 'submit', transaction: sagaInput(gid, 1), defaults: DEFAULTS }) as const;
  const { operations } = node.apply(
    ...[submit('a'), flooding(33), submit('b')].map((request, at) => ({
      kind: 'operation' as const,
      opId: { nodeId: 1, bootId: 1, seq: at + 1 },
      lowestOpenSeq: 1,
      request,
    })),
  );
  expect(operations.map((one) => one.result)).toMatchObject([
    { kind: 'success' },
    {
      kind: 'error',
      message: 'nothing was changed: the change would write more than 32 MiB in one log entry',
    },
    { kind: 'success' },
  ]);
  expect(node.state.values.has('\x7f0')).toBe(false);
  expect(['a', 'b'].map((gid) => node.get(gid).state.status)).toEqual(['submitted', 'submitted']);
});

it('CB2: the limit applies to each command by itself', () => {
  const node = replica();
  expect([31, 31].map((size) => node.operate(flooding(size)).kind)).toEqual(['success', 'success']);
});

it("CB2: the leader's own oversized command parks its transaction with the cause", () => {
  const node = replica();
  node.submit(sagaInput('g', 1));
  node.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
  expect(node.get('g').state.status).toBe('submitted');
  expect(node.get('g').state.parked?.reason).toContain('more than 32 MiB');
  expect(node.state.values.has('\x7f0')).toBe(false);
});

it('CB3: a small command may rewrite a transaction that larger settings have admitted', () => {
  const node = replica();
  node.prepare(sagaInput('g', 1, { type: 'msg', customData: `{"a":"${'x'.repeat(34 * MIB)}"}` }));
  const before = node.state.bytesPut;
  const submitted = node.submit(sagaInput('g', 1, { type: 'msg' }));
  expect(submitted.kind).toBe('success');
  expect(node.state.bytesPut - before).toBeGreaterThan(34 * MIB);
});

it.each([
  { sizes: [200, 200], requestChars: 0, fits: true },
  { sizes: [100, 100, 100], requestChars: 0, fits: false },
  { sizes: Array(11).fill(4), requestChars: 0, fits: false },
  { sizes: Array(50).fill(3), requestChars: 50 * MIB, fits: true },
  { sizes: [ENTRY_BYTES_MAX / MIB - 2], requestChars: 256 * MIB, fits: false },
])('CB3: transactions of $sizes MiB fit: $fits', ({ sizes, requestChars, fits }) => {
  const budget = new CommandBudget();
  budget.reset(requestChars);
  const run = () => {
    for (const size of sizes) {
      const { writtenBytes } = budget;
      budget.countWrite(size * MIB);
      budget.wroteTransaction(writtenBytes);
    }
  };
  if (fits) expect(run).not.toThrow();
  else expect(run).toThrow(CommandTooLargeError);
  expect(budget.isSpent).toBe(true);
});

it('CB2: a large transaction does not raise the limit of the next command', () => {
  const budget = new CommandBudget();
  budget.countWrite(100 * MIB);
  budget.wroteTransaction(0);
  budget.reset();
  budget.countWrite(33 * MIB);
  expect(() => budget.checkLimit()).toThrow(CommandTooLargeError);
});
