// Takes transactions off the list of problems (execution/typed-workflows/workflow-problems.ts PV9,
// execution/payments/records.ts PF5).

import { type AdminOutcome, refuse } from '../../commands/index.ts';
import { type AdminContext, asAcknowledged } from '../../execution/index.ts';
import {
  paymentProblemsOf,
  workflowProblemOf,
  writePaymentProblems,
  writeWorkflowProblem,
} from '../../state/index.ts';
import { adminCommand } from '../command.ts';

/** For the audit log, which has no ids of payments. Undefined: the transaction is not listed. */
function problemOf({ state }: AdminContext, gid: string): object | undefined {
  const payments = paymentProblemsOf(state, gid).map(({ kind }) => kind);
  const problem = workflowProblemOf(state, gid);
  return payments.length === 0 ? problem : { ...problem, payments };
}

function acknowledge({ state, table }: AdminContext, gid: string): void {
  writePaymentProblems(state, gid, []);
  writeWorkflowProblem(state, gid, undefined);
  const stored = table.loadIfIntact(gid);
  const after = stored && asAcknowledged(stored);
  if (after !== undefined && after !== stored) table.save(stored, after);
}

export const acknowledgeWorkflow = adminCommand({
  name: 'acknowledgeWorkflow',
  needs: 'txn:operate',
  run(context, { gid }: { readonly gid: string }): AdminOutcome<null> {
    const problem = problemOf(context, gid);
    if (problem === undefined)
      return refuse(
        'NO_SUCH_THING',
        `the list of problems has no transaction ${JSON.stringify(gid)} to acknowledge`,
      );
    acknowledge(context, gid);
    const auditEvent = { action: 'txn.acknowledge', subject: gid, before: problem };
    return { kind: 'done', result: null, auditEvent };
  },
});

interface Acknowledged {
  readonly acknowledged: readonly string[];
  readonly notListed: readonly string[];
}

export const acknowledgeWorkflows = adminCommand({
  name: 'acknowledgeWorkflows',
  needs: 'txn:operate',
  run(context, input: { readonly gids: readonly string[] }): AdminOutcome<Acknowledged> {
    const gids = [...new Set(input.gids)];
    const acknowledged = gids.filter((gid) => problemOf(context, gid) !== undefined);
    const result = { acknowledged, notListed: gids.filter((gid) => !acknowledged.includes(gid)) };
    const [subject] = acknowledged;
    if (subject === undefined) return { kind: 'done', result };
    for (const gid of acknowledged) acknowledge(context, gid);
    const auditEvent = { action: 'txn.acknowledge', subject, after: { gids: acknowledged } };
    return { kind: 'done', result, auditEvent };
  },
});
