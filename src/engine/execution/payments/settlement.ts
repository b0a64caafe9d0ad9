// Applies what webhooks have said to a transaction. Every save does this, so it makes no difference
// whether a webhook comes before or after the response that names its payment.

import {
  isFollowed,
  isPendingAtProvider,
  isWorkerFailing,
  leaseHolder,
} from '../../patterns/index.ts';
import type { PaymentReport, ReadableState } from '../../state/index.ts';
import {
  actionRowOf,
  type BranchProgress,
  isFinal,
  type Transaction,
  withDetails,
} from '../../transaction/index.ts';
import { WorkflowDraft } from '../typed-workflows/draft.ts';
import { applyResolutions } from '../typed-workflows/resolutions.ts';
import { isHeld } from '../uncertain.ts';
import { hasNewDifference, hasPayments, reportsOf } from './records.ts';
import { decidePayment } from './rows.ts';

interface Context {
  readonly state: ReadableState;
  readonly timeMs: number;
}

export function withPaymentsSettled(
  context: Context,
  after: Transaction,
  before: Transaction | undefined,
): Transaction {
  if (!hasPayments(after)) return after;
  const settled = isHeld(after)
    ? after
    : withResultsDelivered(
        context,
        withFailuresUndone(context, withReportsApplied(context, after)),
      );
  return hasNewDifference(context.state, before, settled)
    ? withDetails(settled, { hasPaymentDifference: true })
    : settled;
}

function reportsOfRow(
  { state }: Context,
  { state: { gid, lineage } }: Transaction,
  { key }: BranchProgress,
): readonly (readonly PaymentReport[])[] {
  const provider = key?.call.follow?.webhooks;
  if (provider === undefined) return [];
  return (key?.payment?.ids ?? []).map((id) =>
    reportsOf(state, { provider, id }, lineage?.runOf ?? gid),
  );
}

/** A failure wins, because it can follow a success. The contradiction is listed (records.ts). */
function decisiveOf(reports: readonly PaymentReport[]): PaymentReport | undefined {
  const find = (wanted: PaymentReport['result']): PaymentReport | undefined =>
    reports.find(({ result }) => result === wanted);
  return find('failure') ?? find('success');
}

function withReportsApplied(context: Context, transaction: Transaction): Transaction {
  let draft: WorkflowDraft | undefined;
  for (const [row, progress] of transaction.state.branches.entries()) {
    if (!isPendingAtProvider(progress)) continue;
    const [first, ...others] = reportsOfRow(context, transaction, progress).map(decisiveOf);
    const success = progress.key?.payment?.success;
    if (first === undefined || others.some((one) => one?.result !== first.result)) continue;
    // The success of an abandoned payment is listed instead (records.ts).
    const canSucceed = success !== undefined && !isFinal(transaction.state.status);
    if (first.result === 'success' && !canSucceed) continue;
    draft ??= new WorkflowDraft(transaction, { timeMs: context.timeMs, term: 0 });
    const status = first.result === 'success' ? 'succeed' : 'failed';
    decidePayment(draft, row, {
      status,
      detail: `the webhook ${first.type} has reported a ${first.result}`,
      success,
    });
  }
  return draft?.transaction ?? transaction;
}

/** Ends each rejected compensation of an accepted payment that has failed, and so needs none. */
function withFailuresUndone(context: Context, transaction: Transaction): Transaction {
  const { definition, state } = transaction;
  let draft: WorkflowDraft | undefined;
  for (const [row, progress] of state.branches.entries()) {
    if (!isFollowed(progress) || progress.key?.payment?.rejection === undefined) continue;
    if (definition.branches[row]?.op === 'action' || isFinal(state.status)) continue;
    const action = state.branches[actionRowOf(transaction, row)];
    const reports = action === undefined ? [] : reportsOfRow(context, transaction, action);
    const hasOnlyFailed = (own: readonly PaymentReport[]): boolean =>
      own.length > 0 && own.every(({ result }) => result === 'failure');
    if (reports.length === 0 || !reports.every(hasOnlyFailed)) continue;
    draft ??= new WorkflowDraft(transaction, { timeMs: context.timeMs, term: 0 });
    draft.conclude(row, 'succeed', 'the payment has failed, so nothing is left to undo');
  }
  return draft?.transaction ?? transaction;
}

/** Ends the steps whose results no run is left to take, and wakes the workflow. */
function withResultsDelivered({ timeMs }: Context, workflow: Transaction): Transaction {
  const { status, branches } = workflow.state;
  if (status === 'prepared' && leaseHolder(workflow) !== undefined) return workflow;
  if (!branches.some((progress) => isFollowed(progress) && progress.details?.resolution))
    return workflow;
  const draft = new WorkflowDraft(workflow, { timeMs, term: 0 });
  applyResolutions(draft, undefined, isFollowed);
  if (status === 'prepared' && !isWorkerFailing(workflow)) draft.planCallback(timeMs);
  return draft.transaction;
}
