// Watches, on every node, the migration of finished transactions from LevelDB to the history
// (docs/reference/glossary.md), and compacts LevelDB at its end. LevelDB gets too few writes by then to
// compact itself, and would keep and scan all the migrated keys.

import { messageOf } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { HISTORY_MIGRATION, migrationCursorOf, migrationVersionOf } from '../admin/index.ts';
import type { Admin } from '../operations/index.ts';
import { type ReadableState, transactionsRange } from '../state/index.ts';
import { type Store, StoreError } from '../store/index.ts';

export class MigrationWatch {
  readonly #store: Store;
  readonly #logger: Logger;
  #hasEnded = false;
  #version: number | undefined;

  constructor(store: Store, logger: Logger) {
    this.#store = store;
    this.#logger = logger;
  }

  /**
   * Whether the migration is unfinished. Also true before it has begun, and after an upgrade until
   * it has been restarted to include large transactions.
   */
  get isPending(): boolean {
    return !this.#hasEnded || this.#version === undefined;
  }

  start(admin: Pick<Admin, 'watch'>): void {
    admin.watch(HISTORY_MIGRATION, (state) => this.#onChange(state));
  }

  #onChange(state: ReadableState): void {
    try {
      this.#hasEnded = migrationCursorOf(state) === null;
      this.#version = migrationVersionOf(state);
    } catch (error) {
      // If the error is corruption, the store has already reported it.
      if (!(error instanceof StoreError)) throw error;
    }
    if (this.isPending) return;
    const tag = String(this.#version);
    this.#store.compactOnce(transactionsRange(), tag).catch((error: unknown) => {
      this.#logger.warn({ error: messageOf(error) }, 'the live state could not be compacted');
    });
  }
}
