// The admin commands that repair one transaction, and that put on hold the unfinished transactions
// of a cluster that was restored from a backup. What a repair does is in engine/repairs.

import type { Permission } from '../../contract/index.ts';
import type { PlannedRepair, RepairRequest } from '../commands/index.ts';
import { type Actor, type AdminOutcome, permissionDenial, reject } from '../commands/index.ts';
import {
  type AdminContext,
  isHeld,
  isUncertain,
  load,
  mayBeUncommitted,
  orphanQueuedChildren,
  splitQueuedChildren,
  withHold,
} from '../execution/index.ts';
import { plannerOf, withReplayPlanned } from '../patterns/index.ts';
import {
  changedNames,
  planMismatch,
  planRepair,
  type RepairReport,
  repairReport,
} from '../repairs/index.ts';
import { restorePointOf } from '../state/index.ts';
import { calledTargetOf, isFinal, type Transaction } from '../transaction/index.ts';
import { adminCommand } from './command.ts';

const EXTRA_PERMISSIONS: Partial<Record<RepairRequest['action'], Permission>> = {
  'edit-branch': 'payload:read',
  'edit-headers': 'payload:read',
  'add-branch': 'cluster:admin',
  reverse: 'cluster:admin',
  release: 'cluster:admin',
};

/**
 * A command over many transactions stops after reading or writing about this many bytes, to bound
 * its work.
 */
export const BULK_COMMAND_BYTES_MAX = 256 * 1024;
const ITEM_BYTES = 64;

export const repairTransaction = adminCommand({
  name: 'repairTransaction',
  needs: 'txn:operate',
  run(
    context: AdminContext,
    request: RepairRequest & { readonly gid: string; readonly planHash?: string | undefined },
  ): AdminOutcome<RepairReport> {
    const { state, timeMs, aheadOfWallMs, behindMs, actor, reason } = context;
    const { gid, action } = request;
    const roleDenial = permissionDenial(actor, EXTRA_PERMISSIONS[action] ?? 'txn:operate');
    if (roleDenial !== undefined) return reject('FORBIDDEN', roleDenial);
    const stored = load(context, gid) ?? context.findPlanned?.(state, gid);
    if (stored === undefined)
      return reject('NO_SUCH_THING', `there is no transaction ${JSON.stringify(gid)}`);
    const repairContext = { state, timeMs, aheadOfWallMs, behindMs, by: actor.name, reason };
    const plan = planRepair(stored, request, repairContext);
    if (plan.kind === 'rejected') return plan;
    const denial = denialOfPlan(actor, plan);
    if (denial !== undefined) return reject('FORBIDDEN', denial);
    const result = repairReport(stored, request, plan, repairContext);
    const mismatch = planMismatch(result, request.planHash);
    if (mismatch !== undefined) return mismatch;
    if (!result.changed) return { kind: 'done', result };
    saveRepaired(context, stored, plan);
    const { compensated, notUndone } = result;
    const auditEvent = {
      action: `txn.${action}`,
      subject: gid,
      before: auditedState(stored, plan.row),
      after: {
        ...auditedState(plan.after, plan.row),
        ...auditedRequest(request),
        ...(plan.successor && { successor: plan.successor.state.gid }),
        ...(compensated.count + notUndone.count > 0 ? { compensated, notUndone } : {}),
      },
    };
    return { kind: 'done', result, auditEvent };
  },
});

/**
 * Passes force stops on to the next batch of child workflows
 * (execution/typed-workflows/orphans.ts).
 */
export const propagateForceStops = adminCommand<'mark' | 'split', null>({
  name: 'propagateForceStops',
  needs: 'cluster:admin',
  run(context, step): AdminOutcome<null> {
    if (step === 'split') splitQueuedChildren(context.state);
    else orphanQueuedChildren(context);
    return { kind: 'done', result: null };
  },
});

/**
 * Recording a response from which later calls take their inputs amounts to editing those calls, so
 * it needs the same permission (execution/principals.ts).
 */
export function denialOfPlan(actor: Actor, { shapesCalls }: PlannedRepair): string | undefined {
  const denial = shapesCalls === true ? permissionDenial(actor, 'payload:read') : undefined;
  return denial && `later calls take their inputs from the response, so ${denial}`;
}

/**
 * Suspends each of these transactions that an operator has not released since the restore, so that
 * it stays stopped when the post-restore quarantine ends (execution/uncertain.ts). Returns the
 * number of gids that it has examined.
 */
export const suspendRestored = adminCommand({
  // Nodes of other releases know the command by this name.
  name: 'holdInherited',
  needs: 'cluster:admin',
  run(context: AdminContext, { gids }: { readonly gids: readonly string[] }): AdminOutcome<number> {
    const { state, table, timeMs } = context;
    const restorePoint = restorePointOf(state);
    let count = 0;
    let bytes = 0;
    for (const gid of gids) {
      if (bytes >= BULK_COMMAND_BYTES_MAX || table.isBudgetSpent) break;
      count += 1;
      const stored = load(context, gid);
      if (stored === undefined) continue;
      bytes += stateBytesOf(stored) + stored.definition.customData.length;
      if (isUncertain(restorePoint, stored) && !isHeld(stored))
        table.save(stored, withHold(stored, mayBeUncommitted(restorePoint, stored), timeMs));
    }
    return { kind: 'done', result: count };
  },
});

/**
 * Saves a repaired transaction as due at once, unless it is finished or on hold. Otherwise the
 * scheduler would not evaluate one that is `prepared`.
 */
export function saveRepaired(
  { table, opId, timeMs }: AdminContext,
  stored: Transaction,
  { after, successor }: Pick<PlannedRepair, 'after' | 'successor'>,
): void {
  table.save(
    plannerOf(stored) === undefined ? stored : undefined,
    withReplayPlanned(stored, after, { timeMs }),
    isFinal(after.state.status) || isHeld(after) ? { opId } : { opId, dueMs: timeMs },
  );
  if (successor !== undefined) table.save(undefined, successor);
}

function auditedRequest(request: RepairRequest): object {
  if (request.despiteCleanup === true) return { despiteCleanup: true };
  if (request.action === 'add-branch') return { branchId: request.branchId };
  if (request.action === 'resolve-branch')
    return request.outcome === undefined ? {} : { outcome: request.outcome };
  const forced = 'force' in request && request.force === true ? { force: true } : {};
  if (request.action !== 'edit-headers') return forced;
  const { branchId, op, headers } = request;
  return { branchId, op, ...changedNames(headers), ...forced };
}

/**
 * What the audit log records of a transaction, or of its branch row (docs/reference/glossary.md) `row`. It
 * has only the URL's scheme, host and port, because the rest can be secret, and only the payload's
 * size, because a hash can reveal a short payload.
 */
function auditedState({ definition, state }: Transaction, row = -1): object {
  const branch = definition.branches[row];
  if (branch === undefined) return { status: state.status };
  return {
    branchId: branch.branchId,
    op: branch.op,
    status: state.branches[row]?.status,
    target: calledTargetOf(definition.protocol, branch.url),
    payloadBytes: definition.payloads[branch.payload ?? -1]?.length ?? 0,
  };
}

/** An upper estimate of the bytes that a repair rewrites. */
export function stateBytesOf({ state }: Transaction): number {
  let bytes = state.rollbackReason.length;
  for (const { by, reason } of state.repairs ?? []) bytes += ITEM_BYTES + by.length + reason.length;
  for (const { firstAttempts, lastAttempts } of state.branches) {
    bytes += ITEM_BYTES;
    for (const { detail } of [...firstAttempts, ...lastAttempts])
      bytes += ITEM_BYTES + detail.length;
  }
  return bytes;
}
