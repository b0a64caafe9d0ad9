// The leader's task that drops what the state quotes of deleted transactions (admin/quotes.ts).

import type { Cancel } from '../../base/ports.ts';
import { highestId } from '../../raft/index.ts';
import { alertsWithStaleExample, dropQuotes } from '../admin/index.ts';
import { CLUSTER_ACTOR, type OperationId } from '../commands/index.ts';
import { lastOperationWithText } from '../execution/index.ts';
import type { Admin } from '../operations/index.ts';
import { DamagedRecordError } from '../state/index.ts';
import { type Store, StoreError } from '../store/index.ts';
import type { LeaderTask } from './leader-tasks.ts';

interface Deps {
  readonly store: Store;
  readonly admin: Pick<Admin, 'state' | 'propose'>;
}

/**
 * `intervalMs` must exceed the timeout of operations, because each pass closes the operations that
 * the previous pass has seen.
 */
export function quotesTask({ store, admin }: Deps, intervalMs: number): LeaderTask {
  return {
    runsInQuarantine: true,
    start({ clock }) {
      let seen: readonly OperationId[] = [];
      let cancel: Cancel = clock.after(intervalMs, look);

      function look(): void {
        cancel = clock.after(intervalMs, look);
        try {
          const operations = seen;
          const ids = Array.from({ length: highestId(store.apply.configuration) }, (_, n) => n + 1);
          seen = ids.flatMap((nodeId) => lastOperationWithText(admin.state, nodeId) ?? []);
          const alertIds = alertsWithStaleExample(admin.state).map(({ id }) => id);
          if (operations.length + alertIds.length > 0)
            void admin.propose(dropQuotes, { operations, alertIds }, { actor: CLUSTER_ACTOR });
        } catch (error) {
          // The store has reported the damage, and the next look tries again.
          if (!(error instanceof StoreError || error instanceof DamagedRecordError)) throw error;
        }
      }

      return { stop: () => cancel() };
    },
  };
}
