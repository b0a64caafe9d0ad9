// Mutants of typed workflows: their timers, signals, rollbacks, leases and replays.

import type { GuardMutant } from './guards.ts';
import type { Mutant } from './types.ts';

const CHECKPOINT = 'engine/execution/typed-workflows/checkpoint.ts';
const TIMERS = 'engine/execution/typed-workflows/timers.ts';
const SIGNAL = 'engine/execution/typed-workflows/signal.ts';
const PATTERN = 'engine/patterns/typed-workflows/pattern.ts';
const JOURNAL = 'engine/patterns/typed-workflows/journal.ts';
const INSERTIONS = 'client/typed-workflows/replay/lookahead/insertions.ts';
const REPLAYER = 'client/typed-workflows/replay/replayer.ts';
const IF_RUNNING = 'return isRunning(draft.state) ? recordProgress';

function mutant(
  name: string,
  knownSeed: number,
  what: string,
  ...changes: [string, string, string][]
): Mutant {
  const edits = changes.map(([file, replace, by]) => ({ file, replace, by }));
  return { name, level: 'durable', what, knownSeed, edits };
}

export const DURABLE_MUTANTS: readonly Mutant[] = [
  mutant('compensateCommitted', 1, 'a rollback goes past a commit point', [
    JOURNAL,
    'state.branches[step]?.isCommitted === true ? [] : [row]',
    '[row]',
  ]),
  mutant('commitInRollback', 5, 'a commit point is recorded after a cancellation', [
    CHECKPOINT,
    IF_RUNNING,
    `return event.type === 'commit' || isRunning(draft.state) ? recordProgress`,
  ]),
  mutant('forgetCommit', 1, 'a commit point is not stored', [
    'engine/state/record-codec.ts',
    'fields[14] === true ? { ...withKey, isCommitted: true } : withKey',
    'withKey',
  ]),
  mutant('sleepEndsEarly', 1, 'any checkpoint ends a sleep', [
    TIMERS,
    ' || endMs > draft.at.timeMs) break;',
    ') break;',
  ]),
  mutant('pollWhileAsleep', 1, 'a sleeping workflow is called back again and again', [
    CHECKPOINT,
    'openTimers(transaction).length > 0 ? undefined : timeMs',
    'timeMs + 100',
  ]),
  mutant('signalWakesNobody', 1, 'a signal does not make its workflow due', [
    SIGNAL,
    'if (wakes && !isWorkerFailing(stored)) draft.planCallback(at.timeMs);',
    '',
  ]),
  mutant('suspendOverSignal', 8, 'a run is suspended although a signal came during its last step', [
    CHECKPOINT,
    "=== 'prepared') return !hasUnseenResults;",
    "=== 'prepared') return true;",
  ]),
  mutant(
    'timeoutBeatsSignal',
    7,
    'a wait times out although its signal was accepted',
    [
      JOURNAL,
      "op === 'wait' && isSignalled(name) ? undefined : timerEndMs(progress)",
      'timerEndMs(progress)',
    ],
    [TIMERS, 'if (signalMs < endMs && (hasFired || !isCaughtUp))', 'if (false)'],
  ),
  mutant('acceptLateSignal', 4, 'a signal is accepted after its wait has timed out', [
    SIGNAL,
    'endMs !== undefined && endMs <= timeMs',
    'false',
  ]),
  mutant(
    'cancelSkipsRunningStep',
    2,
    'a rollback compensates only the steps whose success is recorded',
    [PATTERN, 'due.has(row) ?', "due.has(row) && state.branches[row + 1]?.status === 'succeed' ?"],
  ),
  mutant('stepAfterCancel', 2, 'a step is recorded after the rollback has begun', [
    CHECKPOINT,
    IF_RUNNING,
    `return event.type === 'step' || isRunning(draft.state) ? recordProgress`,
  ]),
  mutant('compensateForwards', 1, 'the first step is compensated first', [
    JOURNAL,
    'const next = pairs.findLast(',
    'const next = pairs.find(',
  ]),
  mutant('compensateUnderLease', 1, 'the cluster compensates while the run is live', [
    PATTERN,
    'Math.max(retryMs, leaseEndMs, ',
    'Math.max(retryMs, ',
  ]),
  mutant('staleRunRecords', 9, 'a run that has lost its lease still records checkpoints', [
    CHECKPOINT,
    'leaseHolder(stored) !== run || seq <=',
    'seq <=',
  ]),
  mutant('stealLiveLease', 1, 'a callback takes the lease of a live run', [
    CHECKPOINT,
    'const isFree = leaseHolder(stored) === undefined;',
    'const isFree = true;',
  ]),
  mutant('checkpointTwice', 1, 'a repeated checkpoint is recorded again', [
    CHECKPOINT,
    ' || seq <= (stored.state.lease?.seq ?? 0)',
    '',
  ]),
  mutant('replayBackwards', 1, 'a replay delivers the recorded results in another order', [
    REPLAYER,
    'this.journal.undelivered.findIndex(',
    'this.journal.undelivered.findLastIndex(',
  ]),
];

const COMMITS_TEST = 'unit/client/typed-workflows/commit-points.slow.test.ts';
const DEPLOYS_TEST = 'unit/client/typed-workflows/deploys.long.test.ts';
const MACHINE_TEST = 'unit/engine/execution/typed-workflows.test.ts';
const OUTAGES_TEST = 'unit/client/typed-workflows/outages.slow.test.ts';

/** Those that unit tests find (guards.test.ts). */
export const DURABLE_GUARD_MUTANTS: readonly GuardMutant[] = [
  {
    name: 'suspendOverTimer',
    what: 'a run is suspended by the checkpoint that ends its timer',
    testFile: MACHINE_TEST,
    testName: 'not suspended by the checkpoint',
    edits: [
      {
        file: CHECKPOINT,
        replace: 'isCaughtUp) || isBehind',
        by: 'isCaughtUp) && false || isBehind',
      },
    ],
  },
  {
    name: 'wakeAtLatestRetry',
    what: 'a suspended workflow is due at the latest of its retries',
    testFile: MACHINE_TEST,
    testName: 'earliest of its retries',
    edits: [{ file: CHECKPOINT, replace: 'Math.min(...rows', by: 'Math.max(...rows' }],
  },
  {
    name: 'endRollbackUnderLease',
    what: 'a rollback ends while a run may still be in a step',
    testFile: MACHINE_TEST,
    testName: 'does not end while a run holds the lease',
    edits: [
      {
        file: PATTERN,
        replace: 'if (nowMs < leasedUntilMs(transaction)) return undefined;',
        by: '',
      },
    ],
  },
  {
    name: 'takeLateSignal',
    what: 'after an outage, a signal overtakes a timer that ended before it',
    testFile: OUTAGES_TEST,
    testName: 'the last of all is late',
    edits: [
      {
        file: 'client/typed-workflows/replay/execution.ts',
        replace: ' || this.#journal.lateSignals.has(name)',
        by: '',
      },
    ],
  },
  {
    name: 'renameInLoopRuns',
    what: 'a step that was renamed in a loop runs again',
    testFile: DEPLOYS_TEST,
    testName: 'with another payload stops',
    edits: [
      {
        file: INSERTIONS,
        replace: 'return skipped && skippedStepMessage(skipped, added[0]);',
        by: 'return undefined;',
      },
    ],
  },
  {
    name: 'strictInserts',
    what: 'a workflow runs an inserted step for past iterations',
    testFile: DEPLOYS_TEST,
    testName: 'stops the workflow until it is listed',
    edits: [
      {
        file: 'client/typed-workflows/replay/changes.ts',
        replace: 'insertedStepProblem(workflow, step, unreached[0])',
        by: 'undefined',
      },
    ],
  },
  {
    name: 'patchChangesValue',
    what: 'a patch turns true halfway through a workflow',
    testFile: DEPLOYS_TEST,
    testName: 'has one value for an id',
    edits: [
      {
        file: REPLAYER,
        replace: 'if (known !== undefined) return known;',
        by: 'if (known === true) return known;',
      },
    ],
  },
  {
    name: 'lookaheadClearsAll',
    what: 'one lookahead clears new steps that were not on its path',
    testFile: DEPLOYS_TEST,
    testName: 'only the real result of an inserted step',
    edits: [
      {
        file: INSERTIONS,
        replace: 'added.every((name) => this.#inserted.has(name))',
        by: 'this.#inserted.size > 0',
      },
    ],
  },
  {
    name: 'commitHalfABranch',
    what: 'a commit keeps one half of a parallel transfer',
    testFile: COMMITS_TEST,
    testName: 'waits for the calls of that branch',
    edits: [
      {
        file: REPLAYER,
        replace: 'if (hasEffect(step) && !isDelivered) return',
        by: 'if (!hasEffect(step) && !isDelivered) return',
      },
    ],
  },
  {
    name: 'commitOtherBranch',
    what: 'a commit keeps the first half of a branch that has failed',
    testFile: COMMITS_TEST,
    testName: 'stops before it keeps half',
    edits: [
      {
        file: 'client/typed-workflows/replay/commit-points.ts',
        replace: 'this.#succeeded.filter((name) => !this.#reads.has(name))',
        by: '[]',
      },
    ],
  },
  {
    name: 'commitDespiteRefusal',
    what: 'a commit ignores a refusal in a parallel branch',
    testFile: COMMITS_TEST,
    testName: 'throws a refusal that nothing has awaited',
    edits: [
      {
        file: REPLAYER,
        replace: 'this.commits.settle(unhandled);',
        by: 'this.commits.settle([]);',
      },
    ],
  },
  {
    name: 'newCommitTurnsRace',
    what: 'a commit that a deploy has added changes the winner of a recorded race',
    testFile: COMMITS_TEST,
    testName: 'rather than turn a race round',
    edits: [
      {
        file: 'client/typed-workflows/replay/commit-points.ts',
        replace: 'if (at < 0)',
        by: 'if (true)',
      },
    ],
  },
  {
    name: 'insertionBlamesCommit',
    what: 'an old commit stops a workflow in which a step was inserted',
    testFile: COMMITS_TEST,
    testName: 'an older commit still waits',
    edits: [
      {
        file: 'client/typed-workflows/replay/commit-points.ts',
        replace: '!old.has(step.name)',
        by: 'false',
      },
    ],
  },
  {
    name: 'refundCommittedPayment',
    what: 'a committed step with a key is refunded',
    testFile: COMMITS_TEST,
    testName: 'refunds no committed step',
    edits: [
      {
        file: 'engine/patterns/keyed-steps.ts',
        replace: ' || action.isCommitted === true',
        by: '',
      },
    ],
  },
];
