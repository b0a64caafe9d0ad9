// Follows the migration to history files on every node. At its end, LevelDB is compacted: it gets
// too few writes by then to do so itself, and would keep, and scan, all that has moved out.

import { messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { HISTORY_MIGRATION, migrationCursorOf } from '../machine/index.ts';
import type { Admin } from '../operations/index.ts';
import { type ReadableState, transactionsRange } from '../state/index.ts';
import { type Store, StoreError } from '../store/index.ts';

export class MigrationWatch {
  /** Also before the cluster version allows it. */
  isPending = true;
  readonly #store: Store;
  readonly #logger: Logger;

  constructor(store: Store, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
  }

  start(admin: Pick<Admin, 'watch'>): void {
    admin.watch(HISTORY_MIGRATION, (state) => this.#look(state));
  }

  #look(state: ReadableState): void {
    try {
      this.isPending = migrationCursorOf(state) !== null;
    } catch (error) {
      // The store has reported it if it is damage.
      if (!(error instanceof StoreError)) throw error;
    }
    if (this.isPending) return;
    this.#store.compactOnce(transactionsRange()).catch((error: unknown) => {
      this.#logger.warn({ error: messageOf(error) }, 'the live state could not be compacted');
    });
  }
}
