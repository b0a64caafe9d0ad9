// Lets the test kit fail a barrier's commit. A channel also reaches it from another copy of the client.

import { channel } from 'node:diagnostics_channel';
import { CommitUnknownError } from '../core/errors.ts';

export interface PendingCommit {
  /** A subscriber sets it. */
  fails: boolean;
}

export const commits = channel('assent:barrier:commit');

/** Call it after a handler has returned. If it throws, the transaction is rolled back. */
export function announceCommit(): void {
  if (!commits.hasSubscribers) return;
  const commit: PendingCommit = { fails: false };
  commits.publish(commit);
  if (commit.fails) throw new CommitUnknownError('the commit was made to fail by the test');
}
