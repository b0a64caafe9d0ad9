// Wakes workflows that are queued for a target service's rate or concurrency limit, and reserves
// capacity for each, as far as there is any. The leader proposes this command whenever a queue can
// move (targets/permit-task.ts).

import type { AdminOutcome } from '../commands/index.ts';
import {
  type AdminContext,
  gidAt,
  lengthOf,
  type Queue,
  rowsOfWorker,
  StepLimiter,
  setThrottle,
  shift,
  throttleOf,
  WorkflowDraft,
} from '../execution/index.ts';
import { isWorkerFailing, leaseHolder } from '../patterns/index.ts';
import { isFinal } from '../transaction/index.ts';
import { adminCommand } from './command.ts';

/** The most queue entries that one command examines for each target. */
const EXAMINED_MAX = 64;

export const wakeQueuedWorkflows = adminCommand({
  // Nodes of other releases know the command by this name.
  name: 'inviteWorkflows',
  needs: 'cluster:admin',
  run(
    context: AdminContext,
    { targets }: { readonly targets: readonly string[] },
  ): AdminOutcome<null> {
    const { state, table } = context;
    for (const target of targets) {
      const limiter = new StepLimiter(state, target, context);
      for (let examined = 0; examined < EXAMINED_MAX && !table.isBudgetSpent; examined += 1) {
        const queue = limiter.nextQueue();
        if (queue === undefined) break;
        wakeFirst(context, limiter, queue);
      }
      limiter.save(state);
    }
    return { kind: 'done', result: null };
  },
});

/**
 * Dequeues the first workflow and wakes it, unless it has ended or no longer waits in this queue.
 * `invited` is the number of its steps for which capacity is reserved.
 */
function wakeFirst(context: AdminContext, limiter: StepLimiter, queue: Queue): void {
  const { state, table, timeMs } = context;
  const { id, prefixes, first } = queue;
  const gid = gidAt(state, queue, first);
  const share = Math.ceil(limiter.capacity(prefixes, 'leader') / lengthOf(queue));
  shift(state, queue);
  const stored = gid === undefined ? undefined : table.loadIfIntact(gid);
  if (stored === undefined || isFinal(stored.state.status)) return;
  const draft = new WorkflowDraft(stored, context);
  const rows = rowsOfWorker(stored).filter((one) => throttleOf(draft, one)?.queue === id);
  const row = rows.find((one) => throttleOf(draft, one)?.ticket?.seq === first);
  const keepsPlace = rows.some((one) => {
    const { ticket, invited } = throttleOf(draft, one) ?? {};
    return (ticket ?? invited) !== undefined;
  });
  const hasDequeued = dequeueCompensations(draft, id, keepsPlace ? rows : []);
  if (row === undefined) {
    if (hasDequeued) table.save(stored, draft.transaction);
    return;
  }
  const invited = Math.min(rows.length, share);
  const { sinceMs } = throttleOf(draft, row) ?? {};
  setThrottle(draft, row, { sinceMs, queue: id, invited }, timeMs);
  // Only a suspended workflow needs an immediate callback to its worker. A failing worker keeps its
  // backoff, and a running workflow learns of its turn at its next checkpoint request.
  const isSuspended = leaseHolder(stored) === undefined && !isWorkerFailing(stored);
  if (isSuspended && stored.state.status === 'prepared') draft.planCallback(timeMs);
  table.save(stored, draft.transaction);
  if (stored.state.parked === undefined && !isWorkerFailing(stored))
    limiter.recordWakeup(stored.state.gid, queue, invited);
}

/**
 * Ends the wait of the compensations that the queue will not wake, because a rollback has changed
 * what runs next. They queue again in their turn. Returns whether there were any.
 */
function dequeueCompensations(
  draft: WorkflowDraft,
  queue: string,
  kept: readonly number[],
): boolean {
  const rows = draft.rows.flatMap(({ op }, row) =>
    op === 'rollback' && throttleOf(draft, row)?.queue === queue && !kept.includes(row) ? row : [],
  );
  for (const row of rows) setThrottle(draft, row, {}, undefined);
  return rows.length > 0;
}
