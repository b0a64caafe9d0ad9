// The guards against a repeated effect, on the bare state machine.

import { expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import { sendsReceipts } from '../../../../src/engine/state/index.ts';
import { NEVER_MS, NO_RECEIPT_KIND } from '../../../../src/engine/transaction/index.ts';
import { Replica, result, sagaInput } from '../machine/fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';
import { Workflows } from './lineage-fixtures.ts';

it('NR1: a call that was edited while it ran is parked by its success without a receipt', () => {
  const node = new Replica();
  node.submit(sagaInput('g', 1));
  const edit = { action: 'edit-branch', branchId: '01', op: 'action', url: 'http://new' } as const;
  propose(node, repairTransaction, { gid: 'g', ...edit });
  const error = { kind: NO_RECEIPT_KIND, delivery: 'sent' } as const;
  node.advance('g', 'submitted', [result(1, 'unknown', { error })]);
  expect(node.get('g').state).toMatchObject({ dueMs: NEVER_MS, waitsFor: 'receipt' });
});

it('NR1: the receipt of a call that was edited while it ran proves nothing of the new route', () => {
  const node = new Replica();
  node.submit(sagaInput('g', 1));
  const edit = { action: 'edit-branch', branchId: '01', op: 'action', url: 'http://new' } as const;
  propose(node, repairTransaction, { gid: 'g', ...edit });
  node.advance('g', 'submitted', [result(1, 'unknown', { receipt: '01' })]);
  expect(sendsReceipts(node.state, 'http://new')).toBe(false);
  node.advance('g', 'submitted', [
    result(1, 'unknown', { receipt: '01', attempt: 2, repairSeq: 1 }),
  ]);
  expect(sendsReceipts(node.state, 'http://new')).toBe(true);
});

it("NR1: the receipt of a call makes its route known, and that of a worker's code does not", () => {
  const step = { type: 'step', fingerprint: '', requiresReceipt: true } as const;
  const end = { type: 'result', status: 'succeed', data: '', receipt: 'none' } as const;
  const { state } = new Workflows(
    { ...step, name: 'call', url: 'http://bank/pay' },
    { ...end, name: 'call' },
    { ...step, name: 'code', url: '', service: 'http://mail/send' },
    { ...end, name: 'code' },
  );
  const known = ['http://bank/pay', 'http://mail/send'].map((url) => sendsReceipts(state, url));
  expect(known).toEqual([true, false]);
});

it.each([
  [{}, undefined],
  [{ isAllOrNothing: false }, '1.0'],
])('a workflow without the mark that continues with %j has the defaults %s', (rules, defaults) => {
  const node = new Workflows({ type: 'continue', input: '', ...rules });
  const { definition, state } = node.get('g');
  expect([state.lineage?.generation, definition.options.extensions?.defaults]).toEqual([
    2,
    defaults,
  ]);
});

it('an outdated cluster refuses an operation, and stores nothing of it', () => {
  const node = new Replica();
  node.isOutdated = true;
  expect(node.submit(sagaInput('g', 1))).toMatchObject({ kind: 'error', code: 'NOT_FINALIZED' });
  expect(node.find('g')).toBeUndefined();
  node.isOutdated = false;
  expect(node.submit(sagaInput('g', 1)).kind).toBe('success');
});
