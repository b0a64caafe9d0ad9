// A request for a workflow that starts on commit, and whose sender has not submitted the start.
//
// Invariant
//   PT5. No client is told that the gid is unknown while a start of that gid may have committed.

import type { Coordinator } from '../../../engine/operations/index.ts';
import { CALLBACK_ROW } from '../../../engine/patterns/index.ts';
import { FROZEN, type Transaction } from '../../../engine/transaction/index.ts';
import { errorReply, type Reply, readReply } from '../../listener/reply.ts';

const RETRY_AFTER_MS = 1_000;

/** Sends `request`, and again once the workflow has started, if it came too early. */
export async function despitePendingStart<T>(
  coordinator: Coordinator,
  { gid, timeoutMs }: { readonly gid: string; readonly timeoutMs: number },
  request: () => Promise<Reply<T>>,
): Promise<Reply<T>> {
  const reply = await request();
  if (reply.kind !== 'error' || reply.message !== FROZEN.unknownGid(gid)) return reply;
  let found = await coordinator.query(gid);
  const starts = found.absence?.starts ?? [];
  if (starts.length > 0) {
    await checkBackNow(coordinator, starts, timeoutMs);
    await Promise.all(starts.map(({ state }) => coordinator.waitResult(state.gid)));
    found = await coordinator.query(gid);
  }
  const read = readReply(found);
  if (read.kind !== 'success') return read;
  if (read.value !== undefined || found.remembered) return await request();
  const [pending] = found.absence?.starts ?? [];
  if (pending === undefined) return reply;
  const message = `${gid} starts on commit, and the check-back of ${pending.state.gid} has no answer yet`;
  return errorReply('START_PENDING', message, { retryAfterMs: RETRY_AFTER_MS });
}

/** Only the first check-back is brought forward, so that polls do not defeat its backoff. */
async function checkBackNow(
  coordinator: Coordinator,
  starts: readonly Transaction[],
  timeoutMs: number,
): Promise<void> {
  const gids = starts
    .filter(({ state }) => state.branches[CALLBACK_ROW]?.retryAtMs === undefined)
    .map(({ state }) => state.gid);
  const request = { kind: 'resetNextCronTime', gids, mustExist: false, isOwn: true } as const;
  if (gids.length > 0) await coordinator.execute(request, timeoutMs);
}
