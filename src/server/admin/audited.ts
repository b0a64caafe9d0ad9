// Audits the start and the outcome of admin actions that are not replicated commands. Such actions
// are needed to recover a broken cluster, so they proceed even if the audit record cannot be
// committed. It then goes to the node's own log instead.

import { recordNote } from '../../engine/admin/index.ts';
import type { AuditEvent } from '../../engine/commands/index.ts';
import { ApiError, type Call } from './call.ts';

const WAIT_MS_MAX = 2_000;

/**
 * Proposes one audit record, and waits at most `WAIT_MS_MAX` for it.
 * @throws ApiError if the leader denies the actor permission to begin.
 */
export async function auditAction(
  call: Call,
  auditEvent: AuditEvent,
  reason: string | undefined,
): Promise<void> {
  const { actor, replica, deps } = call;
  const recording = replica.admin
    .propose(recordNote, auditEvent, { actor, reason })
    .then((proposed) => {
      if (proposed.kind === 'done' || replica.admin.isOutdated) return;
      if (
        auditEvent.outcome === 'begun' &&
        ['FORBIDDEN', 'UNAUTHENTICATED'].includes(proposed.code)
      )
        throw new ApiError(proposed.code, proposed.message);
      const what = `${auditEvent.action} ${auditEvent.subject} by ${actor.name}`;
      deps.logger.warn(
        { reason: what, outcome: auditEvent.outcome ?? 'done', code: proposed.code },
        'a record may be missing in the audit log',
      );
    });
  let timer: NodeJS.Timeout | undefined;
  const timeUp = new Promise((resolve) => {
    timer = setTimeout(resolve, WAIT_MS_MAX);
  });
  await Promise.race([recording, timeUp]).finally(() => clearTimeout(timer));
}

/**
 * Runs `work` between two audit records. In the first, `after` is the intended change from
 * `auditEvent`; in the second, it is the result of `work`.
 */
export async function withAudit<T>(
  call: Call,
  auditEvent: AuditEvent,
  reason: string | undefined,
  work: () => Promise<T>,
): Promise<T> {
  await auditAction(call, { ...auditEvent, outcome: 'begun' }, reason);
  const after = await work().catch(async (error: unknown) => {
    const code = error instanceof ApiError ? error.code : 'INTERNAL';
    await auditAction(call, { ...auditEvent, outcome: 'failed', after: { code } }, reason);
    throw error;
  });
  await auditAction(call, { ...auditEvent, after }, reason);
  return after;
}
