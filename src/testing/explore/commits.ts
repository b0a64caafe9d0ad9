// Sees the barrier transactions that an operation commits in this process, and can fail one.

import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import { commits, type PendingCommit } from '../../client/barrier/commit-channel.ts';

type Listener = (commit: PendingCommit) => void;

const listeners = new AsyncLocalStorage<Listener>();

/** Tells the listener of the first commit within `serve`. */
export function onFirstCommit<T>(listener: Listener, serve: () => T): T {
  let isFirst = true;
  return listeners.run((commit) => {
    if (isFirst) listener(commit);
    isFirst = false;
  }, serve);
}

subscribe(commits.name, (commit) => listeners.getStore()?.(commit as PendingCommit));
