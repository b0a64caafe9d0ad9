// The warm-up of a follower whose cluster is under load, with rehearsals that only keep a record.

import type { ListPage, ReadOutcome } from '../../../../src/engine/operations/index.ts';
import type { Kind } from '../../../../src/server/node/warm-up/rehearsal.ts';
import { WarmUp } from '../../../../src/server/node/warm-up/warm-up.ts';
import { ManualClock } from '../../../helpers/manual-clock.ts';
import { configWith, RecordingLog, transaction } from '../fakes.ts';

export function followerWith(flags: Readonly<Record<string, string>> = {}) {
  const clock = new ManualClock();
  const logger = new RecordingLog();
  const cluster = {
    isLeader: false,
    begun: 10_000,
    newest: {
      kind: 'value',
      value: { transactions: [transaction()], nextPosition: '' },
    } as ReadOutcome<ListPage>,
    failure: undefined as Error | undefined,
  };
  const rehearsals: { readonly kinds: Kind[]; isOpen: boolean }[] = [];
  const engine = {
    raft: {
      leadership: () => ({ term: 1, leaderId: 1, isLeader: cluster.isLeader, recovering: false }),
      logTimeNowMs: () => clock.wallMs(),
    },
    monitor: { history: () => [{ timeMs: 0, begun: cluster.begun, succeeded: 0, failed: 0 }] },
    coordinator: { list: () => Promise.resolve(cluster.newest) },
  };
  const newRehearsal = () => {
    const record = { kinds: [] as Kind[], isOpen: false };
    rehearsals.push(record);
    return {
      open: async () => {
        record.isOpen = true;
      },
      run: async (kinds: readonly Kind[]) => {
        if (cluster.failure !== undefined) throw cluster.failure;
        record.kinds.push(...kinds);
      },
      close: async () => {
        record.isOpen = false;
      },
    };
  };
  const warmUp = new WarmUp({ clock, logger, engine, newRehearsal }, configWith(flags));
  return { clock, logger, cluster, rehearsals, warmUp };
}
