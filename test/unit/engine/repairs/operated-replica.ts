// An operator at a bare state machine, where nothing is called unless the test records it.

import { type AdminCommand, decodeAdminResult } from '../../../../src/engine/admin/index.ts';
import type { RepairContext } from '../../../../src/engine/commands/index.ts';
import type { Replica } from '../machine/fixtures.ts';

/** The last step has no compensation. */
export const STEPS = [0, 1, 2].map((at) => ({
  action: `http://s${at}/do`,
  compensate: at === 2 ? '' : `http://s${at}/undo`,
}));

export const repairContextOf = ({ state, nowMs }: Replica): RepairContext => ({
  state,
  timeMs: nowMs,
  by: 'ann',
  reason: '',
});

/** @throws the message of a refusal. */
export function propose<Input, Result>(
  replica: Replica,
  command: AdminCommand<Input, Result>,
  input: Input,
): Result {
  const actor = { method: 'local', name: 'ann', roles: ['admin'], address: '' } as const;
  const result = replica.operate({
    kind: 'directive',
    name: command.name,
    input: JSON.stringify(input),
    actor,
    reason: 'why',
  });
  if (result.kind !== 'success') throw new Error(result.message);
  return decodeAdminResult(result)[1] as Result;
}
