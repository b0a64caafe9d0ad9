// The directive that repairs one transaction. What a repair does is in machine/repairs.

import { isFinal, type Transaction, targetNameOf } from '../../transaction/index.ts';
import { type DirectiveContext, load } from '../creation.ts';
import type { RepairRequest } from '../repairs/plan.ts';
import { planRepair, type RepairReport, repairReport } from '../repairs/repair.ts';
import { lackOf } from './permissions.ts';
import { type DirectiveOutcome, refuse } from './types.ts';

export function repairTransaction(
  context: DirectiveContext,
  request: RepairRequest & { readonly gid: string },
): DirectiveOutcome<RepairReport> {
  const { state, timeMs, actor, reason } = context;
  const { gid, action } = request;
  const lack = action === 'edit-branch' ? lackOf(actor, 'payload:read') : undefined;
  if (lack !== undefined) return refuse('FORBIDDEN', lack);
  const stored = load(context, gid);
  if (stored === undefined)
    return refuse('NO_SUCH_THING', `there is no transaction ${JSON.stringify(gid)}`);
  const occasion = { state, timeMs, by: actor.name, reason };
  const plan = planRepair(stored, request, occasion);
  if (plan.kind === 'refused') return plan;
  const answer = repairReport(stored, plan, occasion);
  if (!answer.changed) return { kind: 'done', answer };
  saveRepaired(context, stored, plan.after);
  const { compensated, notUndone } = answer;
  const deed = {
    action: `txn.${action}`,
    subject: gid,
    before: audited(stored, plan.row),
    after: {
      ...audited(plan.after, plan.row),
      ...(compensated.count + notUndone.count > 0 ? { compensated, notUndone } : {}),
    },
  };
  return { kind: 'done', answer, deed };
}

/** It is due at once, because the scheduler would not look at a prepared one otherwise. */
export function saveRepaired(
  { table, opId, timeMs }: DirectiveContext,
  stored: Transaction,
  after: Transaction,
): void {
  table.save(stored, after, isFinal(after.state.status) ? { opId } : { opId, dueMs: timeMs });
}

/** Any part of a URL but its target can be a secret, and a short payload could be guessed from a hash. */
function audited({ definition, state }: Transaction, row = -1): object {
  const branch = definition.branches[row];
  if (branch === undefined) return { status: state.status };
  return {
    branchId: branch.branchId,
    op: branch.op,
    status: state.branches[row]?.status,
    target: targetNameOf(branch.url),
    payloadBytes: definition.payloads[branch.payload ?? -1]?.length ?? 0,
  };
}
