// Lets the test kit fail a barrier's commit. A channel also reaches it from another copy of the client.

import { channel } from 'node:diagnostics_channel';
import { CommitUnknownError } from '../core/errors.ts';

export interface PendingCommit {
  /** A subscriber sets it. */
  fails: boolean;
}

export const commits = channel('assent:barrier:commit');

/** Announces each barrier call whose transaction has committed. */
export const completedCommits = channel('assent:barrier:committed');

/** Before the commit, an error rolls the transaction back. After it, it stands for a lost reply. */
export function announceCommit(on = commits): void {
  if (!on.hasSubscribers) return;
  const commit: PendingCommit = { fails: false };
  on.publish(commit);
  if (commit.fails) throw new CommitUnknownError('the commit was made to fail by the test');
}
