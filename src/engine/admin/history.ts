// The admin commands of the history (docs/reference/glossary.md). They raise its watermark, the time up to
// which its records have expired. They also migrate into it the finished transactions that are
// still in the live state (LevelDB): those that ended before the history began, and large ones
// (execution/deferred-history.ts).

import type { AdminOutcome } from '../commands/index.ts';
import type { AdminContext } from '../execution/index.ts';
import { clearDeferredHistory, deferredExpiryMs } from '../execution/index.ts';
import {
  Catalog,
  encodeWatermark,
  expiryIndex,
  IncompleteTransactionError,
  type ReadableState,
  startSearchIndex,
  WATERMARK_KEY,
  watermarkOf,
} from '../state/index.ts';
import { adminCommand } from './command.ts';
import { hasArchive } from './settings.ts';

/** Marks a migration that includes large transactions, which the first one of a cluster may not have. */
const MIGRATION_VERSION = 11;

interface Migration {
  /** The last key of the expiry index that was examined. Null: all were. */
  readonly after: string | null;
  /**
   * The cluster version for which the migration was restarted. Absent: it was never restarted, and
   * has skipped large transactions.
   */
  readonly version?: number | undefined;
}

/** The progress of moving finished transactions from the live state into the history files. */
export const HISTORY_MIGRATION = new Catalog<Migration>('history', 1);

export function migrationCursorOf(state: ReadableState): string | null {
  return (HISTORY_MIGRATION.get(state, 'migration') ?? { after: '' }).after;
}

export function migrationVersionOf(state: ReadableState): number | undefined {
  return HISTORY_MIGRATION.get(state, 'migration')?.version;
}

/**
 * Trusts `untilMs`: the proposer has checked that no clock jump postpones the expiry of the records
 * up to it (replica/history-horizon.ts).
 */
export function raiseWatermark({ state, timeMs }: AdminContext, untilMs: number): void {
  const watermarkMs = Math.floor(Math.min(untilMs, timeMs));
  if (watermarkMs > (watermarkOf(state) ?? -1))
    state.put(WATERMARK_KEY, encodeWatermark(watermarkMs));
}

/**
 * The first such command starts the history and the search index. With an archive, only
 * the archive raises the watermark further.
 */
export const expireHistory = adminCommand({
  name: 'expireHistory',
  needs: 'cluster:admin',
  run(context: AdminContext, { untilMs }: { readonly untilMs: number }): AdminOutcome<null> {
    raiseWatermark(context, hasArchive(context.state) ? 0 : untilMs);
    startSearchIndex(context.state, context.timeMs);
    return { kind: 'done', result: null };
  },
});

/**
 * The cursor from which the migration restarts. It is no earlier than necessary, because
 * transactions that were copied back from the history to the live state stay in the expiry index,
 * and would be read again.
 */
function restartCursorOf(state: ReadableState): string | null {
  if (migrationVersionOf(state) === undefined) return '';
  const [cursor, expiresMs] = [migrationCursorOf(state), deferredExpiryMs(state)];
  if (expiresMs === undefined) return cursor;
  const first = expiryIndex(expiresMs);
  return cursor !== null && cursor < first ? cursor : first;
}

/** Rewinds the migration, to pick up the large transactions that have ended before this command. */
export const restartHistoryMigration = adminCommand({
  name: 'restartHistoryMigration',
  needs: 'cluster:admin',
  run({ state }: AdminContext): AdminOutcome<null> {
    const after = restartCursorOf(state);
    clearDeferredHistory(state);
    HISTORY_MIGRATION.put(state, 'migration', { after, version: MIGRATION_VERSION });
    return { kind: 'done', result: null };
  },
});

/** A key of the expiry index, and its gid. */
type Candidate = readonly [key: string, gid: string];

interface MigrationBatch extends Pick<Migration, 'version'> {
  readonly candidates: readonly Candidate[];
}

/**
 * Migrates one batch, or as much as a command's budget allows. An empty batch ends the
 * migration.
 */
export const migrateHistory = adminCommand({
  name: 'migrateHistory',
  needs: 'cluster:admin',
  run({ state, table }: AdminContext, { candidates, version }: MigrationBatch): AdminOutcome<null> {
    // A command from before the restart would move the cursor past large transactions.
    if (version !== migrationVersionOf(state)) return { kind: 'done', result: null };
    let after: string | null = null;
    for (const [key, gid] of candidates) {
      try {
        table.migrate(gid);
      } catch (error) {
        // The transaction stays in the live state, which is safe, and must not block the others.
        if (!(error instanceof IncompleteTransactionError)) throw error;
      }
      after = key;
      if (table.isBudgetSpent) break;
    }
    HISTORY_MIGRATION.put(state, 'migration', { after, version });
    return { kind: 'done', result: null };
  },
});
