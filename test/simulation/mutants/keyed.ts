// Mutants of the invariants of steps with idempotency keys (engine/patterns/keyed-steps.ts).

import type { GuardMutant } from './guards.ts';

const LEADER_TEST = 'unit/engine/scheduler/keyed-calls.test.ts';
const WORKER_TEST = 'unit/engine/execution/keyed-workflows.test.ts';
const GATE = 'engine/scheduler/keyed-calls.ts';
const PATTERN = 'engine/patterns/keyed-steps.ts';

export const KEYED_GUARD_MUTANTS: readonly GuardMutant[] = [
  {
    name: 'sendUnannouncedKey',
    what: 'a call is sent before the log says that it may be (IK1)',
    testFile: LEADER_TEST,
    testName: 'commits that a call may be sent',
    edits: [{ file: GATE, replace: 'key.sinceMs === undefined || isRestored', by: 'isRestored' }],
  },
  {
    name: 'forgetKeyOfLostRun',
    what: 'a run declares unsent what a lost run may have sent (IK1)',
    testFile: WORKER_TEST,
    testName: 'doubts the call of a lost run',
    edits: [
      {
        file: 'engine/execution/typed-workflows/step-results.ts',
        replace: "keyStateOf(key).kind === 'issued'",
        by: 'event.isUnsent && key !== undefined',
      },
    ],
  },
  {
    name: 'forgetKeyOfEarlierLeader',
    what: 'a leader declares unsent what an earlier one may have sent (IK1)',
    testFile: LEADER_TEST,
    testName: 'still doubts it',
    edits: [
      { file: 'engine/execution/keys.ts', replace: 'isAnnouncedIn(key, term)', by: 'term > 0' },
    ],
  },
  {
    name: 'compensateBeforeResolving',
    what: 'an action of unknown outcome is compensated (IK2)',
    testFile: LEADER_TEST,
    testName: 'compensates only when the repeat has succeeded',
    edits: [
      { file: PATTERN, replace: 'isResolving(transaction, action) ? action : row', by: 'row' },
    ],
  },
  {
    name: 'settleBeforeRunStops',
    what: 'the settle time of a lookup counts while a run may still send the action (IK2)',
    testFile: WORKER_TEST,
    testName: 'counts the settle time of a lookup',
    edits: [
      { file: PATTERN, replace: 'Math.max(timeMs, leasedUntilMs(transaction))', by: 'timeMs' },
    ],
  },
  {
    name: 'compensateRefusedKey',
    what: 'an action that the provider has refused is compensated (IK3)',
    testFile: LEADER_TEST,
    testName: 'does not compensate a refused action',
    edits: [
      {
        file: PATTERN,
        replace: '!mayHaveEffect(keyedStateOf(action))',
        by: "keyedStateOf(action).kind === 'never_sent'",
      },
    ],
  },
  {
    name: 'leaderSendsExpiredKey',
    what: 'a leader repeats a call whose key the provider may have forgotten (IK4)',
    testFile: LEADER_TEST,
    testName: 'sends nothing with a key that has expired',
    edits: [{ file: GATE, replace: 'if (hasExpired || (', by: 'if ((' }],
  },
  {
    name: 'runGetsExpiredKey',
    what: 'a run gets a key that the provider may have forgotten (IK4)',
    testFile: WORKER_TEST,
    testName: 'a run gets no key',
    edits: [
      {
        file: 'engine/execution/typed-workflows/keyed.ts',
        replace: 'keyMayHaveExpired(key, moment, isFirstCall) ||',
        by: '',
      },
    ],
  },
  {
    name: 'trustsClocksSetBack',
    what: 'an outage that wrong clocks hide adds nothing to the age of a key (IK4)',
    testFile: 'unit/engine/replica/key-lifetimes.slow.test.ts',
    testName: 'an outage has an unknown length',
    edits: [
      { file: 'engine/patterns/key-age.ts', replace: 'return isAgeUnknown || ', by: 'return ' },
    ],
  },
  {
    name: 'forgetClocksSetBack',
    what: 'a leader trusts clocks that an earlier one has seen set back (IK4)',
    testFile: 'unit/engine/replica/key-lifetimes.slow.test.ts',
    testName: 'a later leader knows',
    edits: [{ file: GATE, replace: 'deps.recordedAheadOfWallUntilMs?.() ?? 0', by: '0' }],
  },
  {
    name: 'lateRefusalOfRepeat',
    what: "an earlier leader's 422 refuses, although it may answer a repeat (IK6)",
    testFile: LEADER_TEST,
    testName: 'with a late 422',
    edits: [
      {
        file: 'engine/scheduler/driver.ts',
        replace: 'if (mayBeResponseToRetry(run.transaction, result, this.#term)) return;',
        by: '',
      },
    ],
  },
  {
    name: 'overtakenRunRefuses',
    what: "a run's 422 refuses, although the rollback's repeat may have come first (IK6)",
    testFile: WORKER_TEST,
    testName: "after a run's 422, 60000 ms",
    edits: [
      {
        file: 'engine/execution/typed-workflows/step-results.ts',
        replace: "status === 'failed' && mayFollowRollbackRetry(draft, row)",
        by: 'false',
      },
    ],
  },
  {
    name: 'restoreRenewsKeys',
    what: 'a restored cluster takes the keys of the old one for unused (IK4)',
    testFile: LEADER_TEST,
    testName: 'the lifetime counts from the backup',
    edits: [
      {
        file: 'engine/execution/keys.ts',
        replace: 'withRestoredKeys(state, transaction), timeMs',
        by: 'transaction, timeMs',
      },
    ],
  },
];
