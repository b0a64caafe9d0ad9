// Records what a provider's webhook says of its payments. The reports of a payment form a set, so a
// webhook may come twice, late, out of order, or before the response that names the payment.

import type { RequestOf } from '../../commands/index.ts';
import {
  encodeTombstone,
  type PaymentReport,
  paymentRecordOf,
  rememberedIn,
  tombstoneIn,
  tombstoneKey,
  WEBHOOK_USES,
  writePaymentRecord,
} from '../../state/index.ts';
import { type OperationResult, withDetails } from '../../transaction/index.ts';
import type { OperationContext } from '../creation.ts';
import { ancestorsOf } from '../typed-workflows/ancestors.ts';
import {
  appliesTo,
  changeProblem,
  differenceOf,
  leavesMoney,
  type PaymentName,
} from './records.ts';

/**
 * Once a payment has this many reports, a sender with a gid prefix adds none that affects no step.
 * So such senders cannot crowd out the others.
 */
const PREFIXED_REPORTS_MAX = 12;
const TYPED_REPORTS_MAX = 16;

export function reportPayments(
  context: OperationContext,
  { provider, events }: RequestOf<'reportPayments'>,
): OperationResult {
  const { state, actor } = context;
  const use = WEBHOOK_USES.get(state, provider);
  if (use === undefined || use.awaited !== undefined)
    WEBHOOK_USES.put(state, provider, { provider });
  const gidPrefix = actor?.gidPrefix || undefined;
  for (const { id, result, type } of events)
    addReport(context, { provider, id }, { result, type, gidPrefix });
  return { kind: 'success', gid: '', status: 'succeed', count: events.length, waitResult: false };
}

function addReport(context: OperationContext, name: PaymentName, report: PaymentReport): void {
  const { state, table, timeMs } = context;
  const { steps, reports } = paymentRecordOf(state, name.provider, name.id);
  // A dispute has several stages, and each moves money.
  const isByType = report.result === 'reversal' && reports.length < TYPED_REPORTS_MAX;
  const isRepeat = ({ result, gidPrefix, type }: PaymentReport): boolean =>
    result === report.result &&
    gidPrefix === report.gidPrefix &&
    (!isByType || type === report.type);
  if (reports.some(isRepeat)) return;
  const affected = steps.filter(({ gid }) => appliesTo(report, gid));
  if (
    report.gidPrefix !== undefined &&
    affected.length === 0 &&
    reports.length >= PREFIXED_REPORTS_MAX
  )
    return;
  writePaymentRecord(state, { ...name, timeMs }, { steps, reports: [...reports, report] });
  for (const step of affected) {
    const earlier = reports.filter((one) => appliesTo(one, step.gid));
    const difference = differenceOf(step.state, [...earlier, report]);
    changeProblem(context, step, name.id, [differenceOf(step.state, earlier), difference]);
    if (leavesMoney(step.op, difference?.kind))
      for (const gid of [step.gid, step.parentGid ?? step.gid]) markDifference(context, gid);
    const mayDecide = ['pending', 'abandoned'].includes(step.state) || report.result === 'failure';
    const stored = mayDecide ? table.loadIfIntact(step.gid) : undefined;
    // The save applies the report (settlement.ts).
    if (stored !== undefined) table.save(stored, stored);
  }
}

/**
 * Records that a provider contradicts a step, so that neither the step's transaction nor its
 * ancestors report the outcome `none`.
 */
function markDifference({ state, table }: OperationContext, gid: string): void {
  const stored = table.loadIfIntact(gid);
  const remembered = stored === undefined ? rememberedIn(tombstoneIn(state, gid)) : undefined;
  if (remembered?.ending === 'rolled-back') {
    const laterEnding = remembered.laterEnding && 'failed';
    state.put(
      tombstoneKey(gid),
      encodeTombstone({ ...remembered, ending: 'failed', ...(laterEnding && { laterEnding }) }),
    );
  }
  if (stored === undefined) return;
  for (const { state: member } of [stored, ...ancestorsOf(table, stored)]) {
    // The save of a child can change its parent.
    const current = table.loadIfIntact(member.gid);
    if (current !== undefined && current.state.lineage?.hasPaymentDifference !== true)
      table.save(current, withDetails(current, { hasPaymentDifference: true }));
  }
}
