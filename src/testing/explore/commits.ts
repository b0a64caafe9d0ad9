// Sees the barrier transactions that an operation commits in this process, and can fail one.

import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import {
  commits,
  completedCommits,
  type PendingCommit,
} from '../../client/barrier/commit-channel.ts';

type Listener = (commit: PendingCommit, moment: 'before' | 'after') => void;

const listeners = new AsyncLocalStorage<Listener>();

/** Calls the listener before and after each commit within `serve`. */
export function onCommits<T>(listener: Listener, serve: () => T): T {
  return listeners.run(listener, serve);
}

/** Calls the listener before the first commit within `serve`. */
export function onFirstCommit<T>(listener: (commit: PendingCommit) => void, serve: () => T): T {
  let isFirst = true;
  return onCommits((commit, moment) => {
    if (!isFirst || moment === 'after') return;
    isFirst = false;
    listener(commit);
  }, serve);
}

subscribe(commits.name, (commit) => listeners.getStore()?.(commit as PendingCommit, 'before'));
subscribe(completedCommits.name, (commit) =>
  listeners.getStore()?.(commit as PendingCommit, 'after'),
);
