// Code that the suite steers: it reports its call, and does what the response says.

import {
  type Branch,
  FailureError,
  OngoingError,
  type StepContext,
} from '../../../../src/client/index.ts';
import type { Instruction } from '../language.ts';

export async function runCode(
  url: string,
  branch: Branch,
  argument: unknown,
  context?: StepContext,
  idempotencyKey?: string,
): Promise<unknown> {
  const { gid, transactionType, branchId, op } = branch;
  const query = new URLSearchParams({ gid, trans_type: transactionType, branch_id: branchId, op });
  const { attempt, signal = null } = context ?? {};
  const isAllUndone = !branch.effectsRemain || undefined;
  const body = JSON.stringify({ argument: argument ?? null, attempt, idempotencyKey, isAllUndone });
  const response = await fetch(`${url}?${query.toString()}`, { method: 'POST', body, signal });
  const instruction = (await response.json()) as Instruction;
  if (instruction.fail !== undefined) throw new FailureError(instruction.fail);
  if (instruction.ongoing !== undefined) throw new OngoingError(instruction.ongoing);
  if (instruction.throw !== undefined) throw new Error(instruction.throw);
  return instruction.unrecordable === true ? 1n : (instruction.return ?? null);
}
