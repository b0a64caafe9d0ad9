// Audit records for what is no directive, and so cannot be recorded by the command that does it.
//
// One record says that it has begun, and a second one how it ended. These requests are also how a broken cluster is rescued. So they
// go on if a record cannot be written, and the log of the node then has it instead.

import type { Deed } from '../../engine/machine/index.ts';
import { ApiError, type Call } from './call.ts';

const WAIT_MS_MAX = 2_000;

/** @throws ApiError if the leader does not let the actor begin. */
export async function note(call: Call, deed: Deed, reason: string | undefined): Promise<void> {
  const { actor, replica, parts } = call;
  const given = replica.directives.give('note', deed, { actor, reason }).then((directed) => {
    if (directed.kind === 'done' || !replica.directives.areKnown) return;
    if (deed.outcome === 'begun' && ['FORBIDDEN', 'UNAUTHENTICATED'].includes(directed.code))
      throw new ApiError(directed.code, directed.message);
    const what = `${deed.action} ${deed.subject} by ${actor.name}`;
    parts.logger.warn(
      { reason: what, outcome: deed.outcome ?? 'done', code: directed.code },
      'a record may be missing in the audit log',
    );
  });
  let timer: NodeJS.Timeout | undefined;
  const timeUp = new Promise((resolve) => {
    timer = setTimeout(resolve, WAIT_MS_MAX);
  });
  await Promise.race([given, timeUp]).finally(() => clearTimeout(timer));
}

/** `deed.after` says what is wanted. In the second record, what `work` returns takes its place. */
export async function noted<T>(
  call: Call,
  deed: Deed,
  reason: string | undefined,
  work: () => Promise<T>,
): Promise<T> {
  await note(call, { ...deed, outcome: 'begun' }, reason);
  const after = await work().catch(async (error: unknown) => {
    const code = error instanceof ApiError ? error.code : 'INTERNAL';
    await note(call, { ...deed, outcome: 'failed', after: { code } }, reason);
    throw error;
  });
  await note(call, { ...deed, after }, reason);
  return after;
}
