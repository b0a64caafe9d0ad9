// The leader's loop that exports either the archive of finished transactions or the scheduled
// backups. It writes what is due, retries after a failure, and records the result in the cluster.

import { backoffMs } from '../../base/backoff.ts';
import { messageOf } from '../../base/errors.ts';
import { archiveIfDue } from './archive.ts';
import { backUpIfDue } from './backups.ts';
import { ExportContext, type ExportDeps } from './context.ts';
import { exportBlockerOf } from './status.ts';

const STEPS = { archive: archiveIfDue, backup: backUpIfDue };
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 300_000;
/** Cluster time (the log's clock) can jump, so no wait is scheduled far ahead. */
const POLL_MS_MAX = 10_000;
const MESSAGE_LENGTH_MAX = 1_024;

/** Resolves after `signal` aborts: when this node stops leading, or the settings change. */
export async function runExportLoop(deps: ExportDeps): Promise<void> {
  const context = new ExportContext(deps);
  const { signal, replica, use } = deps;
  let needsProbe = true;
  let failureCount = 0;
  while (!signal.aborted) {
    let waitMs = RETRY_MS_MIN;
    try {
      // The read is linearizable, because a new leader may not have applied yet what the previous
      // one recorded.
      const blocker = await replica.coordinator.readNewest(async () => exportBlockerOf(replica));
      if (blocker.kind === 'value' && blocker.value === null) {
        waitMs = Math.min(await STEPS[use](context, needsProbe), POLL_MS_MAX);
        if (context.recorded.problem !== null) await context.record({ problem: null });
        needsProbe = false;
        failureCount = 0;
      }
    } catch (error) {
      waitMs = backoffMs(failureCount, RETRY_MS_MIN, RETRY_MS_MAX);
      failureCount += 1;
      await report(context, error, waitMs).catch(() => undefined);
      needsProbe = true;
    }
    await context.sleep(waitMs);
  }
}

async function report(context: ExportContext, error: unknown, delayMs: number): Promise<void> {
  const { signal, replica, logger, use } = context.deps;
  if (signal.aborted) return;
  const message = messageOf(error).slice(0, MESSAGE_LENGTH_MAX);
  logger.warn({ reason: message, delayMs }, `the ${use} has failed, and is tried again`);
  const sinceMs = context.recorded.problem?.sinceMs ?? replica.raft.logTimeNowMs();
  await context.record({ problem: { message, sinceMs, nodeId: replica.identity.nodeId } });
}
