// Mutants of what operators do to typed workflows: limits of targets, and outcomes of steps.

import type { GuardMutant } from './guards.ts';

const ADMISSION = 'engine/execution/typed-workflows/permits/admission.ts';
const LEDGER = 'engine/execution/typed-workflows/permits/step-limiter.ts';
const MACHINE_TEST = 'unit/engine/execution/workflow-operating.test.ts';
const RESOLUTIONS_TEST = 'unit/client/typed-workflows/resolutions.test.ts';

function mutant(
  name: string,
  what: string,
  [testFile, testName]: [string, string],
  [file, replace, by]: [string, string, string],
): GuardMutant {
  return { name, what, testFile, testName, edits: [{ file, replace, by }] };
}

export const WORKFLOW_OPERATING_MUTANTS: readonly GuardMutant[] = [
  mutant(
    'dueWithoutPermit',
    "an operator's retry starts a step that has no permit",
    [MACHINE_TEST, 'a retry between a checkpoint and its response'],
    ['server/dtm/http/typed-workflows/start-delay-view.ts', 'Math.max(1, retryInMs)', 'retryInMs'],
  ),
  mutant(
    'failoverEndsPermits',
    'permits expire while there is no leader to renew them',
    [MACHINE_TEST, 'a permit outlives a failover'],
    [LEDGER, 'permits.map(extended)', 'permits.filter(isLive)'],
  ),
  mutant(
    'invitationIsPermit',
    'a workflow that comes late starts its step, although the target is full by then',
    [MACHINE_TEST, 'misses its invitation'],
    [ADMISSION, ", limiter.capacity(prefixes, 'reserved'))", ')'],
  ),
  mutant(
    'queuedStepIsLost',
    'a lost run counts as an attempt of a step that was only queued',
    [MACHINE_TEST, 'no attempt of its queued step'],
    [
      'engine/execution/typed-workflows/lost-runs.ts',
      'progress !== undefined && lacksPermit(progress)',
      'false',
    ],
  ),
  mutant(
    'outcomeUnderLease',
    "an operator's result is appended ahead of those that a live run has seen",
    [RESOLUTIONS_TEST, 'agree on the winner of a race'],
    ['engine/repairs/typed-workflows/steps.ts', 'leaseHolder(stored) === undefined', 'true'],
  ),
  mutant(
    'outcomeOvertakesAttempt',
    "an operator's result ends a step whose attempt is in flight",
    [RESOLUTIONS_TEST, 'an attempt in flight that brings a result'],
    ['engine/execution/typed-workflows/resolutions.ts', 'isOpen && mayBeRunning === true', 'false'],
  ),
  mutant(
    'expiredRunFollowsOutcome',
    "a run with an expired lease records results behind an operator's",
    [MACHINE_TEST, 'expired lease records nothing'],
    ['engine/repairs/keyed.ts', '{ ...lease, run: REVOKED_RUN_ID }', 'lease'],
  ),
];
