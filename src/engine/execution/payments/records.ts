// Keeps the records of payments, and their entries on the list of problems, in step with their
// transactions (state/payments.ts).
//
// Invariants
//   PF5. A step is listed when a webhook contradicts its recorded result, in whichever order the two
//        come, and also after its transaction has been deleted. It stays listed until an operator
//        acknowledges it, and a repeated webhook does not list it again.
//   PF6. An overdue payment and a rejected compensation are listed for as long as they are open.

import {
  deletePaymentRecord,
  type MutableState,
  type PaymentProblem,
  type PaymentReport,
  type PaymentStep,
  paymentProblemsOf,
  paymentRecordOf,
  type ReadableState,
  WEBHOOK_USES,
  writePaymentProblems,
  writePaymentRecord,
} from '../../state/index.ts';
import {
  actionRowOf,
  type BranchOp,
  type BranchProgress,
  type Follow,
  isFinal,
  type Transaction,
} from '../../transaction/index.ts';

export interface Context {
  readonly state: MutableState;
  readonly timeMs: number;
}

export interface PaymentName {
  readonly provider: string;
  readonly id: string;
}

type Difference = Pick<PaymentProblem, 'kind' | 'type'>;

/** A payment as one version of its transaction has it. */
interface Tracked {
  readonly id: string;
  readonly follow: Follow | undefined;
  readonly step: PaymentStep;
  readonly problem: 'overdue' | 'rejected' | undefined;
}

/**
 * The most steps that a payment's record lists. Usually a step and its compensation name a payment.
 * Others do so only if the provider returns the same payment again.
 */
const STEPS_MAX = 8;

export function appliesTo({ gidPrefix = '' }: PaymentReport, gid: string): boolean {
  return gid.startsWith(gidPrefix);
}

export function reportsOf(
  state: ReadableState,
  { provider, id }: PaymentName,
  gid: string,
): readonly PaymentReport[] {
  return paymentRecordOf(state, provider, id).reports.filter((report) => appliesTo(report, gid));
}

function stateOfRow({ state }: Transaction, { status, key }: BranchProgress): PaymentStep['state'] {
  // A rejected compensation that has ended was done in another way.
  if (status === 'failed' || key?.payment?.rejection !== undefined) return 'failure';
  if (status === 'succeed') return 'success';
  return isFinal(state.status) ? 'abandoned' : 'pending';
}

const CONTRADICTIONS = [
  ['success', 'failure', 'failed_later'],
  ['success', 'reversal', 'reversed'],
  ['failure', 'success', 'succeeded_later'],
  ['abandoned', 'success', 'succeeded_later'],
  ['undone', 'refund_failure', 'failed_later'],
] as const;

export function differenceOf(
  state: PaymentStep['state'] | undefined,
  reports: readonly PaymentReport[],
): Difference | undefined {
  for (const [recorded, reported, kind] of CONTRADICTIONS) {
    const report = reports.findLast(({ result }) => state === recorded && result === reported);
    if (report !== undefined) return { kind, type: report.type };
  }
  return undefined;
}

/** Whether a failed transaction with this difference may have left the payer charged. */
export function leavesMoney(op: BranchOp, kind: PaymentProblem['kind'] | undefined): boolean {
  return op === 'action'
    ? kind === 'succeeded_later'
    : kind === 'failed_later' || kind === 'reversed';
}

/** Replaces the step's problem of the kind `before` by `after`, if those differ. */
export function changeProblem(
  { state, timeMs }: Context,
  { gid, branchId, op }: PaymentStep,
  id: string,
  [before, after]: readonly [Difference | undefined, Difference | undefined],
): void {
  if (before?.kind === after?.kind && before?.type === after?.type) return;
  const others = paymentProblemsOf(state, gid).filter(
    (one) => one.id !== id || one.op !== op || one.kind !== before?.kind,
  );
  const added = after === undefined ? [] : [{ ...after, id, branchId, op, sinceMs: timeMs }];
  writePaymentProblems(state, gid, [...others, ...added]);
}

function trackedOf(transaction: Transaction | undefined): ReadonlyMap<string, Tracked> {
  const all = new Map<string, Tracked>();
  if (transaction === undefined) return all;
  const { definition, state } = transaction;
  for (const [row, progress] of state.branches.entries()) {
    const { call, payment, earlierIds = [] } = progress.key ?? {};
    const branch = definition.branches[row];
    if (call === undefined || branch === undefined) continue;
    const place = { ...familyOf(transaction), branchId: branch.branchId, op: branch.op };
    const add = (id: string, result: PaymentStep['state'], problem?: Tracked['problem']): void => {
      all.set(`${row} ${id}`, {
        id,
        follow: call.follow,
        step: { ...place, state: result },
        problem,
      });
    };
    for (const id of earlierIds) add(id, 'success');
    for (const id of payment?.ids ?? [])
      add(id, stateOfRow(transaction, progress), openProblemOf(progress));
    for (const id of idsUndoneByOthers(transaction, row)) add(id, 'undone');
  }
  return all;
}

export function familyOf({ state }: Transaction): Pick<PaymentStep, 'gid' | 'parentGid'> {
  const { runOf, parent } = state.lineage ?? {};
  return { gid: runOf ?? state.gid, ...(parent && { parentGid: parent.gid }) };
}

/** The payments of a compensation's action, if that compensation has succeeded without a refund. */
function idsUndoneByOthers(transaction: Transaction, row: number): readonly string[] {
  const { definition, state } = transaction;
  const { status, key } = state.branches[row] ?? {};
  if (definition.branches[row]?.op === 'action' || status !== 'succeed') return [];
  if (key?.payment !== undefined) return [];
  const action = state.branches[actionRowOf(transaction, row)];
  return (action?.status === 'succeed' ? action.key?.payment?.ids : undefined) ?? [];
}

/**
 * Whether a call has just ended with a result that contradicts an earlier webhook, so that the
 * payer may still be charged.
 */
export function hasNewDifference(
  state: ReadableState,
  before: Transaction | undefined,
  after: Transaction,
): boolean {
  const earlier = trackedOf(before);
  return [...trackedOf(after)].some(([name, { id, follow, step, problem }]) => {
    if (follow?.webhooks === undefined || problem !== undefined) return false;
    const was = earlier.get(name);
    if (was?.step.state === step.state && was.problem === undefined) return false;
    const reports = reportsOf(state, { provider: follow.webhooks, id }, step.gid);
    return leavesMoney(step.op, differenceOf(step.state, reports)?.kind);
  });
}

function openProblemOf({ status, key }: BranchProgress): Tracked['problem'] {
  if (status !== 'prepared') return undefined;
  if (key?.payment?.rejection !== undefined) return 'rejected';
  return key?.payment?.isOverdue ? 'overdue' : undefined;
}

export function hasPayments(transaction: Transaction | undefined): boolean {
  return transaction?.state.branches.some(({ key }) => key?.payment ?? key?.earlierIds) === true;
}

export function updatePaymentRecords(
  context: Context,
  before: Transaction | undefined,
  after: Transaction,
): void {
  if (!hasPayments(after) && !hasPayments(before)) return;
  const isSameRun = before?.state.lineage?.generation === after.state.lineage?.generation;
  const [earlier, current] = [trackedOf(isSameRun ? before : undefined), trackedOf(after)];
  for (const [name, now] of current) update(context, earlier.get(name), now);
  // An operator has said that these calls had no effect.
  for (const [name, was] of earlier)
    if (!current.has(name))
      update(context, was, { ...was, step: { ...was.step, state: 'failure' }, problem: undefined });
}

function update(
  context: Context,
  was: Tracked | undefined,
  { id, follow, step, problem }: Tracked,
): void {
  changeProblem(context, step, id, [
    was?.problem && { kind: was.problem },
    problem && { kind: problem },
  ]);
  const provider = follow?.webhooks;
  if (provider === undefined || was?.step.state === step.state) return;
  const { state, timeMs } = context;
  const { steps, reports } = paymentRecordOf(state, provider, id);
  const known = steps.find(
    ({ gid, branchId, op }) => gid === step.gid && branchId === step.branchId && op === step.op,
  );
  // The first steps stay, so that nobody can push out the one that has made the payment.
  const all = known
    ? steps.map((one) => (one === known ? step : one))
    : [...steps.slice(0, STEPS_MAX - 1), step];
  writePaymentRecord(state, { provider, id, timeMs }, { steps: all, reports });
  const own = reports.filter((report) => appliesTo(report, step.gid));
  changeProblem(context, step, id, [
    differenceOf(known?.state, own),
    differenceOf(step.state, own),
  ]);
  const change = Number(step.state === 'pending') - Number(known?.state === 'pending');
  if (follow?.url === undefined && change !== 0) countAwaiting(context, provider, step, change);
}

/** Counts the steps that wait for a provider's first webhook. */
function countAwaiting(
  { state, timeMs }: Context,
  provider: string,
  { gid }: PaymentStep,
  change: number,
): void {
  const use = WEBHOOK_USES.get(state, provider);
  if (use !== undefined && use.awaited === undefined) return;
  const count = (use?.awaited?.count ?? 0) + change;
  const awaited = { gid, sinceMs: timeMs, ...use?.awaited, count };
  if (count > 0) WEBHOOK_USES.put(state, provider, { provider, awaited });
  else WEBHOOK_USES.delete(state, provider);
}

/** A provider's id can identify a person, so an erasure takes it too. */
export function erasePaymentRecords(state: MutableState, erased: Transaction): void {
  if (!hasPayments(erased)) return;
  for (const { id, follow } of trackedOf(erased).values())
    if (follow?.webhooks !== undefined) deletePaymentRecord(state, follow.webhooks, id);
  writePaymentProblems(state, erased.state.gid, []);
}
