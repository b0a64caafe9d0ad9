// Mutants by which a schedule would repeat or lose an occurrence.

import type { Mutant } from '../../mutants/types.ts';

const file = 'features/schedules/advance.ts';

export const SCHEDULE_MUTANTS: readonly Mutant[] = [
  {
    name: 'scheduleIgnoresRestore',
    level: 'schedule',
    what: 'a restored cluster catches up on occurrences that the old one has started',
    knownSeed: 2,
    edits: [{ file, replace: 'if (headMs <= restoredMs)', by: 'if (headMs < 0)' }],
  },
  {
    name: 'scheduleRepeatsAfterRestore',
    level: 'combined',
    what: 'the same, among other programs, and although nobody has resumed the schedule (OQ10)',
    knownSeed: 79,
    edits: [
      { file, replace: 'if (headMs <= restoredMs)', by: 'if (headMs < 0)' },
      { file, replace: 'if (isPausedByRestore(schedule, restoreIndex))', by: 'if (false)' },
    ],
  },
  {
    name: 'scheduleRepeatsPeriod',
    level: 'combined',
    what: 'new times give a period a second run (OQ8)',
    knownSeed: 6,
    edits: [{ file, replace: 'if (headMs === tooSoon?.scheduledMs)', by: 'if (false)' }],
  },
  {
    name: 'scheduleDropsPeriod',
    level: 'combined',
    what: 'new times leave a period without a run or a record (OQ8)',
    knownSeed: 6,
    edits: [
      {
        file: 'features/schedules/transition.ts',
        replace: 'if (replacedMs === null || nextMs <= replacedMs) return cursorMs;',
        by: 'return cursorMs;',
      },
    ],
  },
  {
    name: 'scheduleCancelsAfterPivot',
    level: 'combined',
    what: 'cancel_other ends a run that has paid',
    knownSeed: 11,
    // A plain cancellation would not do, because it also waits for the booking.
    edits: [
      {
        file: 'features/schedules/runs.ts',
        replace: "kind: 'abort',",
        by: "kind: 'forceStop', by: schedule.id, reason: rollbackReason,",
      },
    ],
  },
  {
    name: 'triggerGetsNewGid',
    level: 'combined',
    what: 'a trigger that a restore has lost runs again under another gid (OQ14)',
    knownSeed: 31,
    edits: [
      {
        file: 'features/schedules/commands.ts',
        replace: 'schedule.hasStableGids === true || hasDerivedGid(context, { id, hash })',
        by: 'false',
      },
    ],
  },
  {
    name: 'scheduleForgetsBackfill',
    level: 'schedule',
    what: 'a backfilled occurrence still counts as not run',
    knownSeed: 1,
    edits: [{ file, replace: 'withRun(rest, { scheduledMs, untilMs })', by: 'rest' }],
  },
  {
    name: 'pauseHidesDroppedRuns',
    level: 'schedule',
    what: 'a pause drops acknowledged runs, and nothing lists them (OQ18)',
    knownSeed: 7,
    edits: [
      {
        file: 'features/schedules/commands.ts',
        replace: 'withDropped(emptied, queue,',
        by: 'withDropped(emptied, [],',
      },
    ],
  },
  {
    name: 'scheduleLosesOmission',
    level: 'schedule',
    what: 'an occurrence gets neither a run nor a record',
    knownSeed: 1,
    edits: [{ file, replace: 'fromMs, step.nextMs, state)', by: 'fromMs, fromMs, state)' }],
  },
];
