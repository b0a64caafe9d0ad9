// Shows a queued run as a placeholder transaction. The real transaction is created only when the
// run's turn comes. So its timeout and its concurrency key apply only from then, and a run that is
// dropped leaves its gid free for a repeat.
//
// Invariant
//   OQ13. As soon as a command has queued a run, the run can be read, awaited and cancelled by gid.

import type { FindPlanned } from '../../engine/machine/index.ts';
import { createPatterns } from '../../engine/patterns/index.ts';
import { tombstoneIn } from '../../engine/state/index.ts';
import { inputOfRun } from './runs.ts';
import { gidOfQueued, kindOfRun, restoreIndexOf, scheduleOfRun } from './schedule.ts';

const PATTERNS = createPatterns();
const RETENTION_MS_MIN = 86_400_000;
/** A placeholder makes no call, and does not expire. */
const DEFAULTS = {
  timeoutToFailMs: 0,
  retryIntervalMs: 0,
  requestTimeoutMs: 0,
  preparedExpiryMs: 0,
  strictResubmit: false,
};

export const placeholderOf: FindPlanned = (state, gid) => {
  const schedule = scheduleOfRun(state, gid);
  const queued = schedule?.queue.find((one) => gidOfQueued(schedule.id, one) === gid);
  if (schedule === undefined || queued === undefined) return undefined;
  // A run that was queued before a restore, or whose gid is remembered, never starts. It gets no
  // placeholder, because a cancellation could not promise that it has done nothing.
  if (queued.index <= restoreIndexOf(state) || tombstoneIn(state, gid) !== undefined)
    return undefined;
  const input = inputOfRun(state, schedule, gid, { plannedBy: schedule.id });
  const extensions = { ...input.options.extensions };
  delete extensions.concurrencyKey;
  const created = PATTERNS[kindOfRun(input)]?.create(
    { ...input, options: { ...input.options, extensions } },
    { ...DEFAULTS, retentionMs: queued.retentionMs ?? RETENTION_MS_MIN },
    { timeMs: queued.scheduledMs, term: 0, submitted: true, subscribersOf: () => [''] },
  );
  if (created === undefined) return undefined;
  const { definition, state: progress } = created;
  return {
    definition: { ...definition, timeoutMs: undefined },
    state: { ...progress, lineage: { isQueued: true } },
  };
};
