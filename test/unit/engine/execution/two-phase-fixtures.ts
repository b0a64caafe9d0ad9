// Requests for TCC and XA transactions.

import { expect } from 'vitest';
import type { OperationRequest } from '../../../../src/engine/commands/index.ts';
import type {
  OperationResult,
  Registration,
  TransactionInput,
} from '../../../../src/engine/transaction/index.ts';
import { bareInput, bytes, Replica, result } from '../machine/fixtures.ts';

export type Kind = 'tcc' | 'xa';

export function message(outcome: OperationResult): string {
  return outcome.kind === 'success' ? 'success' : `${outcome.kind}: ${outcome.message}`;
}

export function bare(type: Kind, more: Partial<TransactionInput> = {}): TransactionInput {
  return bareInput('g', { type, ...more });
}

function registration(type: Kind, name: string): Registration {
  return type === 'tcc'
    ? { kind: 'tcc', confirm: `http://${name}/ok`, cancel: `http://${name}/undo` }
    : { kind: 'xa', url: `http://${name}/xa` };
}

export function register(
  replica: Replica,
  type: Kind,
  branchId: string,
  more: Partial<Extract<OperationRequest, { readonly kind: 'registerBranch' }>> = {},
): OperationResult {
  return replica.operate({
    kind: 'registerBranch',
    gid: 'g',
    branchId,
    registration: registration(type, `s${branchId}`),
    payload: type === 'tcc' ? bytes(`{"b":"${branchId}"}`) : bytes(''),
    ...more,
  });
}

/** A prepared transaction with branches 01 and 02. */
export function prepared(type: Kind, options: TransactionInput['options'] = {}): Replica {
  const replica = new Replica();
  expect(message(replica.prepare(bare(type, { options })))).toBe('success');
  for (const branchId of ['01', '02']) {
    expect(message(register(replica, type, branchId))).toBe('success');
  }
  return replica;
}

export function abort(
  replica: Replica,
  type: string,
  reason = '',
  strict = false,
): OperationResult {
  return replica.operate({ kind: 'abort', gid: 'g', type, rollbackReason: reason, strict });
}

export const finish = (replica: Replica): void => {
  const rows = replica.get('g').definition.branches;
  const { status } = replica.get('g').state;
  const forward = status === 'submitted';
  const ops = forward ? ['confirm', 'commit'] : ['cancel', 'rollback'];
  const results = rows.flatMap(({ op }, row) => (ops.includes(op) ? [result(row, 'success')] : []));
  const decision = forward ? { to: 'succeed' as const } : { to: 'failed' as const, reason: '' };
  replica.advance('g', status, results, decision);
};
