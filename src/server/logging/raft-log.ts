// Debug lines for what Raft and the disk report to their observer.

import type { RaftObserver } from '../../raft/index.ts';
import type { NodeLog } from './logger.ts';

function rounded(ms: number): number {
  return Math.round(100 * ms) / 100;
}

export function loggedRaftObserver(inner: RaftObserver, log: NodeLog): RaftObserver {
  const [raft, storage] = [log.of('raft'), log.of('storage')];
  return {
    ...inner,
    persisted: (write) => {
      inner.persisted(write);
      if (!storage.isDebugging()) return;
      const { entries, bytes, durationMs } = write;
      storage.debug({ entries, bytes, durationMs: rounded(durationMs) }, 'a write is on disk');
    },
    committed: (durationMs) => {
      inner.committed(durationMs);
      if (raft.isDebugging())
        raft.debug({ durationMs: rounded(durationMs) }, 'a majority has confirmed an entry');
    },
    applied: (entries, durationMs) => {
      inner.applied(entries, durationMs);
      if (raft.isDebugging())
        raft.debug({ entries, durationMs: rounded(durationMs) }, 'entries were applied');
    },
    timerLate: (latenessMs) => {
      inner.timerLate(latenessMs);
      if (raft.isDebugging()) raft.debug({ delayMs: rounded(latenessMs) }, 'a timer was late');
    },
  };
}
