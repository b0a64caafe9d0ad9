// Seeds that once failed, kept for ever. A change of what a seed draws changes what it runs, so each
// also names what it found; the defects themselves have unit tests.

import type { Level } from './run-result.ts';

export interface Regression {
  readonly seed: number;
  readonly level: Level;
  /** What the seed found, in one sentence. */
  readonly found: string;
}

export const REGRESSIONS: readonly Regression[] = [
  ...[29, 46, 168, 222, 234].map((seed) => ({
    seed,
    level: 'raft' as const,
    found: 'a compaction that ends during an install left the core behind the base of its log',
  })),
  {
    seed: 1_046,
    level: 'raft',
    found: 'a leader did not report that its own removal was done, because it was handing over',
  },
  {
    seed: 204_725,
    level: 'raft',
    found: 'a follower that died with a snapshot on its way to it was never sent another one',
  },
  {
    seed: 203_799,
    level: 'raft',
    found: 'entries on disk that are larger than an append were read twice and sent one at a time',
  },
  {
    seed: 206_794,
    level: 'raft',
    found: 'the simulator gave a minute to work that takes longer with the windows it had drawn',
  },
  {
    seed: 604_497,
    level: 'raft',
    found:
      'the checker took it for a loss that a sleeper, in an old term, truncated what a new one had',
  },
  ...[100_267, 100_635].map((seed) => ({
    seed,
    level: 'replica' as const,
    found: 'a query that met a damaged value failed instead of being refused',
  })),
  {
    seed: 209,
    level: 'replica',
    found:
      'a new cluster began its log time at 0, and retention forgot its first transactions at once',
  },
  {
    seed: 212,
    level: 'replica',
    found: 'the state was flushed past the durable end of the log, behind a queued truncation',
  },
  {
    seed: 218,
    level: 'replica',
    found: 'the applier read entries from the disk that a queued truncation had made void',
  },
  ...[18, 37].map((seed) => ({
    seed,
    level: 'replica' as const,
    found: 'a callback was written that progress had postponed while it queued for its target',
  })),
  {
    seed: 409,
    level: 'replica',
    found: 'the comparison of states waited for a replica that had begun to rebuild its own',
  },
  {
    seed: 3_196_955_820,
    level: 'raft',
    found: 'a follower that heard of a later term campaigned while its leader still had a lease',
  },
  {
    seed: 3_663_064_311,
    level: 'raft',
    found:
      'a promise was over by one sum and not by another, so a timer ran for ever in one moment',
  },
  {
    seed: 300_000,
    level: 'webhook',
    found: 'the late success of a corrected action changed the payload of a finished compensation',
  },
  {
    seed: 301_006,
    level: 'webhook',
    found:
      'a reader got one record from before a transaction was split into parts, and one from after',
  },
  {
    seed: 561_142_951,
    level: 'cluster',
    found: 'the oracle counted an outage while the clocks were an hour behind cluster time',
  },
  {
    seed: 561_142_945,
    level: 'integrity',
    found: 'both records of a transaction vanished on a running node, and it read as absent',
  },
  {
    seed: 1_110_369_527,
    level: 'integrity',
    found:
      'a copy that was restored twice had an older boot id, and the simulator had no handshake to refuse it',
  },
  {
    seed: 561_142_946,
    level: 'cluster',
    found:
      'the oracle wanted transactions deleted that had ended after an outage, but before cluster time jumped',
  },
  {
    seed: 3_024_597_907,
    level: 'integrity',
    found: 'the oracle took a value for stale after its key had returned to that value',
  },
  ...[4_100_000_045, 4_100_000_087].map((seed) => ({
    seed,
    level: 'integrity' as const,
    found:
      'the oracle did not let a leader fail a command for a transaction whose record it had lost',
  })),
  {
    seed: 3_024_597_971,
    level: 'integrity',
    found:
      'the oracle gave up before cluster time had caught up with an outage that wrong clocks hid',
  },
  {
    seed: 111,
    level: 'history',
    found:
      'a leader with two damaged files never accepted their records from a follower that needed its snapshot',
  },
  {
    seed: 370,
    level: 'combined',
    found: "an abort's preview promised the rollback of a child that a pivot then committed",
  },
  {
    seed: 231_331_314,
    level: 'combined',
    found: 'the oracle kept the outcome of a force stop after a late compensation had settled it',
  },
  {
    seed: 418_202_009,
    level: 'combined',
    found:
      'a restored saga passed its pivot, and had no true repair for a step that was compensated',
  },
  {
    seed: 113,
    level: 'combined',
    found: "a child returned with its parent's abort pending, and both waited for each other",
  },
  {
    seed: 880_101_058,
    level: 'combined',
    found: "a force stop's preview stayed valid after a rollback had undone a child that it kept",
  },
  {
    seed: 990_200_191,
    level: 'combined',
    found: 'no worker was called for a paused step that the release of a restore put in doubt',
  },
  {
    seed: 990_301_939,
    level: 'combined',
    found:
      "a failure left out the old cluster's fallback for a child, once a later step was checked",
  },
  {
    seed: 991_000_671,
    level: 'combined',
    found: 'the oracle of payouts blamed the cluster for a release that a restore had lost',
  },
  {
    seed: 992_000_213,
    level: 'combined',
    found:
      'a workflow that was ended while it closed a signal reported none of its queue as untaken',
  },
  {
    seed: 992_004_331,
    level: 'combined',
    found: 'the oracle of pending endings ignored the open pivot of a child that was force-stopped',
  },
  {
    seed: 16,
    level: 'operators',
    found: 'a step that was paused during its attempt was not retried after an unknown outcome',
  },
];
