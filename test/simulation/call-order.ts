// In which order branches take effect, by type: what must have happened at other branches before.
//
// Written from the protocol, not with the code that it judges.
//
// Source: docs/internals/protocol.md §5.7 (sagas: sequential, or ordered by `orders`), §5.8, §5.9.

import type { Transaction } from '../../src/engine/transaction/index.ts';

type Definition = Transaction['definition'];

/** The branches whose own `op` must have taken effect before that of `branchId`. */
export function branchesBefore(
  { definition }: Transaction,
  branchId: string,
  op: string,
): readonly string[] {
  const rows = idsOf(definition, op);
  const at = rows.indexOf(branchId);
  const isForward = op === 'action' || op === 'commit' || op === 'confirm';
  if (at < 0 || !isForward) {
    return [];
  }
  if (definition.concurrent) {
    return definition.type === 'saga' ? ordersOf(definition, at, rows) : [];
  }
  switch (definition.type) {
    case 'tcc':
      return rows.slice(at + 1);
    case 'xa':
    case 'msg':
    case 'saga':
      return rows.slice(0, at);
    case 'workflow':
      return [];
  }
}

/** The steps of a saga that are undone before `branchId` is, if they had taken effect. */
export function undoneBefore({ definition }: Transaction, branchId: string): readonly string[] {
  if (definition.type !== 'saga') {
    return [];
  }
  const rows = idsOf(definition, 'action');
  const at = rows.indexOf(branchId);
  return definition.concurrent
    ? rows.filter((_, step) => ordersOf(definition, step, rows).includes(branchId))
    : rows.slice(at + 1);
}

function idsOf(definition: Definition, op: string): readonly string[] {
  return definition.branches
    .filter((branch) => branch.op === op && branch.url !== '')
    .map((branch) => branch.branchId);
}

function ordersOf({ orders }: Definition, step: number, rows: readonly string[]): string[] {
  return (orders.get(step) ?? []).map((before) => rows[before] ?? '');
}
