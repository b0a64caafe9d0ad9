// Lets the test kit fail a barrier's commit. A channel also reaches it from another copy of the client.

import { channel } from 'node:diagnostics_channel';
import { CommitUnknownError } from '../core/errors.ts';

export interface PendingCommit {
  /** A subscriber sets it. */
  fails: boolean;
  /** A subscriber sets it to delay the commit. A synchronous barrier cannot wait. */
  delay?: Promise<void> | undefined;
}

export const commits = channel('assent:barrier:commit');

/** Announces each barrier call whose transaction has committed. */
export const completedCommits = channel('assent:barrier:committed');

/** Before the commit, an error rolls the transaction back. After it, it stands for a lost reply. */
export function announceCommit(on = commits): Pick<PendingCommit, 'delay'> | undefined {
  if (!on.hasSubscribers) return undefined;
  const commit: PendingCommit = { fails: false };
  on.publish(commit);
  if (commit.fails) throw new CommitUnknownError('the commit was made to fail by the test');
  return commit;
}
