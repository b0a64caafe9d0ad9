// The loop of a shift: it does what is due, tries again after a failure, and tells the cluster of it.
//
// This file, and all that writes to a destination, is loaded only by a leader that has one.

import { setTimeout as delay } from 'node:timers/promises';
import { backoffMs } from '../../base/backoff.ts';
import { messageOf } from '../../base/errors.ts';
import { archiveIfDue } from './archive.ts';
import { backUpIfDue } from './backups.ts';
import { Shift, type ShiftParts } from './context.ts';
import { holdOf } from './status.ts';

const STEPS = { archive: archiveIfDue, backup: backUpIfDue };
const RETRY_MS_MIN = 500;
const RETRY_MS_MAX = 300_000;
/** Cluster time can leap, so no wait is planned far ahead. */
const LOOK_MS_MAX = 10_000;
const MESSAGE_LENGTH_MAX = 1_024;

/** Resolves when the shift is over. */
export async function work(parts: ShiftParts): Promise<void> {
  const shift = new Shift(parts);
  const { signal, replica, use } = parts;
  let isDoubted = true;
  let failureCount = 0;
  while (!signal.aborted) {
    let waitMs = RETRY_MS_MIN;
    try {
      // A new leader may not have applied yet what the one before it has recorded.
      const hold = await replica.coordinator.readNewest(async () => holdOf(replica));
      if (hold.kind === 'value' && hold.value === null) {
        waitMs = Math.min(await STEPS[use](shift, isDoubted), LOOK_MS_MAX);
        if (shift.recorded.problem !== null) await shift.record({ problem: null });
        isDoubted = false;
        failureCount = 0;
      }
    } catch (error) {
      waitMs = backoffMs(failureCount, RETRY_MS_MIN, RETRY_MS_MAX);
      failureCount += 1;
      await report(shift, error, waitMs).catch(() => undefined);
      isDoubted = true;
    }
    await delay(waitMs, undefined, { signal }).catch(() => undefined);
  }
}

async function report(shift: Shift, error: unknown, delayMs: number): Promise<void> {
  const { signal, replica, logger, use } = shift.parts;
  if (signal.aborted) return;
  const message = messageOf(error).slice(0, MESSAGE_LENGTH_MAX);
  logger.warn({ reason: message, delayMs }, `the ${use} has failed, and is tried again`);
  const sinceMs = shift.recorded.problem?.sinceMs ?? replica.raft.logTimeNowMs();
  await shift.record({ problem: { message, sinceMs, nodeId: replica.identity.nodeId } });
}
