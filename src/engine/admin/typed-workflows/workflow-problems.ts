// Takes workflows off the list of problems (execution/typed-workflows/workflow-problems.ts PV9).

import { type AdminOutcome, refuse } from '../../commands/index.ts';
import { hasProblemExpired, workflowProblemOf, writeWorkflowProblem } from '../../state/index.ts';
import { adminCommand } from '../command.ts';

export const acknowledgeWorkflow = adminCommand({
  name: 'acknowledgeWorkflow',
  needs: 'txn:operate',
  run({ state }, { gid }: { readonly gid: string }): AdminOutcome<null> {
    const problem = workflowProblemOf(state, gid);
    if (problem === undefined)
      return refuse(
        'NO_SUCH_THING',
        `the list of problems has no workflow ${JSON.stringify(gid)} to acknowledge`,
      );
    writeWorkflowProblem(state, gid, undefined);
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
  run({ state }, input: { readonly gids: readonly string[] }): AdminOutcome<Acknowledged> {
    const gids = [...new Set(input.gids)];
    const acknowledged = gids.filter((gid) => workflowProblemOf(state, gid) !== undefined);
    const result = { acknowledged, notListed: gids.filter((gid) => !acknowledged.includes(gid)) };
    const [subject] = acknowledged;
    if (subject === undefined) return { kind: 'done', result };
    for (const gid of acknowledged) writeWorkflowProblem(state, gid, undefined);
    const auditEvent = { action: 'txn.acknowledge', subject, after: { gids: acknowledged } };
    return { kind: 'done', result, auditEvent };
  },
});

export const expireWorkflowProblems = adminCommand({
  name: 'expireWorkflowProblems',
  needs: 'cluster:admin',
  run({ state, timeMs }, { gids }: { readonly gids: readonly string[] }): AdminOutcome<null> {
    for (const gid of gids) {
      // The gid may have been reused since the leader read the entry.
      const problem = workflowProblemOf(state, gid);
      if (problem !== undefined && hasProblemExpired(problem, timeMs))
        writeWorkflowProblem(state, gid, undefined);
    }
    return { kind: 'done', result: null };
  },
});
