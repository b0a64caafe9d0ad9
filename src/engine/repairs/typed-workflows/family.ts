// What a repair of a workflow does to its ancestors, its descendants and theirs.
//
// Invariants
//   GU4. A repair that can roll back an ancestor is rejected without `rollBackParent`.

import {
  type FamilyMember,
  impossible,
  type Plan,
  type PlannedRepair,
  type RepairContext,
  type RepairRequest,
} from '../../commands/index.ts';
import {
  affectedAncestors,
  hasIndependentItems,
  loaderOf,
  withEnding,
  withKeysUpdated,
} from '../../execution/index.ts';
import { isRollbackPending, leavesSteps, pivotStateOf, stepsOf } from '../../patterns/index.ts';
import type { Transaction } from '../../transaction/index.ts';

/** Bounds what one plan reads. A job plans many repairs in one command. */
const READ_BYTES_MAX = { repair: 2 * 1024 * 1024, job: 32 * 1024 };
const RECORD_BYTES_MIN = 1_024;

const EFFECT_TEXTS: Readonly<Record<FamilyMember['effect'], string>> = {
  'rolled-back': 'rolled back',
  'may-roll-back': 'liable to fail and be rolled back, apart from what pivots have committed',
  stopped: 'force-stopped',
  succeeds: 'kept',
  continues: 'left to finish',
};

export function withFamily(
  stored: Transaction,
  request: RepairRequest,
  plan: PlannedRepair,
  context: RepairContext,
): Plan {
  const isRefusal =
    request.action === 'resolve-branch' &&
    request.op === 'action' &&
    request.outcome === 'refused' &&
    stored.state.status === 'prepared';
  const mayFail = isRefusal || request.action === 'abort' || request.action === 'force-stop';
  if (!mayFail || stored.definition.kind !== 'typedWorkflow') return plan;
  const family = new Family(context, stored.state.gid);
  const ancestors = affectedAncestors(family, stored);
  const [parent] = ancestors;
  const risk =
    parent &&
    `can roll back its parent ${parent.state.gid}, with the other children that are not committed. To let the parent continue, record the step's success with "assent txn resolve" instead`;
  if (risk !== undefined && request.rollBackParent !== true)
    return impossible(`this ${risk}. To go ahead, add --roll-back-parent (rollBackParent)`);
  family.addAncestors(ancestors);
  const awaitsChildren = stored.state.status === 'aborting' && request.now !== true;
  const isPendingAbort =
    request.action === 'abort' && (awaitsChildren || plan.after.state.status === 'prepared');
  if (request.action === 'force-stop') family.stopChildren(stored);
  else if (isRefusal || isPendingAbort)
    family.rollBackChildren(family.rolledBack(plan.after), 'descendant', 'may-roll-back');
  const partial =
    request.action === 'abort' && !isPendingAbort
      ? family.rollBackChildren(plan.after, 'descendant', 'rolled-back')
      : [];
  for (const ancestor of ancestors)
    family.rollBackChildren(family.rolledBack(ancestor), 'other', 'may-roll-back');
  return withMembers(plan, family, risk, partial);
}

/**
 * Adds to the summary that the repair passes a pivot, which commits the steps before it, if it
 * does.
 */
export function withPassedPivot(stored: Transaction, plan: PlannedRepair): PlannedRepair {
  if (stored.definition.kind !== 'typedWorkflow' || pivotStateOf(stored.state) !== 'open')
    return plan;
  const { state } = plan.after;
  const isChild = state.lineage?.parent !== undefined;
  const pivot = pivotStateOf(state);
  const isLeftOpen = pivot === 'open' && isChild && state.status === 'failed';
  if (pivot !== 'passed' && !isLeftOpen) return plan;
  const where = isChild ? ', here or in any ancestor' : '';
  const summary = `${plan.summary} A pivot then counts as done, so the steps before it are NOT undone${where}.`;
  return { ...plan, summary };
}

function withMembers(
  plan: PlannedRepair,
  { members, failedGids, isComplete }: Family,
  risk: string | undefined,
  partial: readonly string[],
): PlannedRepair {
  // Hash the failed relatives too. A rollback that began after the preview may have undone
  // relatives that the preview showed as kept.
  const hashed = failedGids.length > 0 && {
    hashedFields: [...(plan.hashedFields ?? []), failedGids],
  };
  if (members.length === 0) return { ...plan, ...hashed };
  const counts = Object.entries(EFFECT_TEXTS).flatMap(([effect, text]) => {
    const { length } = members.filter((member) => member.effect === effect);
    return length === 0 ? [] : [`${length} ${length === 1 ? 'is' : 'are'} ${text}`];
  });
  const more = isComplete
    ? ''
    : ' The family is too large to read, and further descendants follow their parents.';
  const warnings = [...(plan.warnings ?? [])];
  if (risk !== undefined) warnings.push(`This needs --roll-back-parent, because it ${risk}.`);
  if (partial.length > 0)
    warnings.push(
      'Steps of its children that are committed or have no compensation are NOT undone.',
    );
  return {
    ...plan,
    ...hashed,
    summary: `${plan.summary} Of its relatives, ${counts.join(', and ')}.${more}`,
    warnings,
    notUndone: [...new Set([...(plan.notUndone ?? []), ...partial])],
    family: members,
  };
}

/** Collects the relatives, by applying the rules of rollbacks and force stops to copies of them. */
class Family {
  readonly members: FamilyMember[] = [];
  /** The descendants that a force stop finds rolling back or failed, except independent items. */
  readonly failedGids: string[] = [];
  isComplete = true;
  readonly #context: RepairContext;
  readonly #seen: Set<string>;
  #bytesLeft: number;

  constructor(context: RepairContext, gid: string) {
    this.#context = context;
    this.#seen = new Set([gid]);
    this.#bytesLeft = READ_BYTES_MAX[context.jobId === undefined ? 'repair' : 'job'];
  }

  loadIfIntact(gid: string): Transaction | undefined {
    return loaderOf(this.#context.state, (value) => {
      this.#bytesLeft -= Math.max(RECORD_BYTES_MIN, value?.length ?? 0);
    }).loadIfIntact(gid);
  }

  addAncestors(ancestors: readonly Transaction[]): void {
    for (const {
      state: { gid },
    } of ancestors) {
      this.#seen.add(gid);
      this.members.push({ gid, relation: 'ancestor', effect: 'may-roll-back' });
    }
  }

  rolledBack(transaction: Transaction): Transaction {
    const { state, timeMs } = this.#context;
    if (transaction.state.status !== 'prepared') return transaction;
    const context = { state, timeMs, table: this };
    const ended = withEnding(context, transaction, {
      cause: 'abort',
      reason: '',
      isImmediate: true,
    });
    return withKeysUpdated(state, ended, timeMs);
  }

  /** Returns the branch ids of the children of which something remains, or may. */
  rollBackChildren(
    parent: Transaction,
    relation: FamilyMember['relation'],
    ofParent: FamilyMember['effect'],
  ): readonly string[] {
    // The pivot's success would commit the children that have returned by then.
    const effect = isRollbackPending(parent.state) ? 'may-roll-back' : ofParent;
    const partial: string[] = [];
    for (const { gid, branchId, isDue } of this.#openChildren(parent)) {
      this.members.push({ gid, relation, effect: isDue ? effect : 'succeeds' });
      if (!isDue) continue;
      const child = this.#loadChild(gid);
      const after = child && this.rolledBack(child);
      const isUndone =
        after !== undefined &&
        this.rollBackChildren(after, relation, effect).length === 0 &&
        !leavesSteps(after);
      if (!isUndone) partial.push(branchId);
    }
    return partial;
  }

  stopChildren(parent: Transaction): void {
    const failed = parent.state.branches.flatMap(({ details }) =>
      details?.report?.status === 'failed' ? (details.child ?? []) : [],
    );
    for (const { gid, hasReturned } of this.#openChildren(parent)) {
      const child = this.#loadChild(gid);
      if (child?.state.status === 'aborting') failed.push(gid);
      const ifPrepared = hasReturned ? 'succeeds' : 'stopped';
      const effect =
        child === undefined || child.state.status === 'prepared' ? ifPrepared : 'continues';
      this.members.push({ gid, relation: 'descendant', effect });
      if (child !== undefined && effect !== 'continues') this.stopChildren(child);
    }
    if (!hasIndependentItems(parent)) this.failedGids.push(...failed.sort());
  }

  #loadChild(gid: string): Transaction | undefined {
    this.isComplete &&= this.#bytesLeft > 0;
    return this.isComplete ? this.loadIfIntact(gid) : undefined;
  }

  #openChildren(parent: Transaction): readonly OpenChild[] {
    return stepsOf(parent).flatMap(({ branchId, state, undo }) =>
      undo.kind === 'child' &&
      parent.state.branches[undo.row]?.status === 'prepared' &&
      !this.#seen.has(undo.gid)
        ? { gid: undo.gid, branchId, isDue: undo.isDue, hasReturned: state.kind === 'done' }
        : [],
    );
  }
}

interface OpenChild {
  readonly gid: string;
  readonly branchId: string;
  readonly isDue: boolean;
  readonly hasReturned: boolean;
}
