// What the cluster remembers of its archive and its scheduled backups, and the deletion of what has
// been archived.
//
// Does not own: the files. The leader writes them (loop.ts).
//
// Invariants
//   AR1. While the settings of the cluster name an archive, only its commands delete
//       transactions. So it does not matter with which settings a leader was started.
//   AR2. A live transaction is deleted only if its state is still the one that was archived. Every change
//       writes the state, and a gid that is used again has another time of creation. The history
//       needs no such check: what has expired there is final (state/history.ts HR3).

import { adminCommand, OTHER_TERM, raiseWatermark } from '../../engine/admin/index.ts';
import {
  type AdminOutcome,
  HISTORY_VERSION,
  PLATFORM_VERSION,
} from '../../engine/commands/index.ts';
import { type AdminContext, purge, timeJumpsOf } from '../../engine/execution/index.ts';
import { Catalog, type ReadableState } from '../../engine/state/index.ts';
import { hashPayload } from '../../engine/transaction/index.ts';

export type ExportUse = 'archive' | 'backup';

export interface ExportRecord {
  /** The newest complete file, and when it was started. */
  readonly last: {
    readonly file: string;
    readonly timeMs: number;
    readonly bytes: number;
    readonly nodeId: number;
  } | null;
  /**
   * The name of a file that was started and may be incomplete. The writer of the next file cleans
   * it up.
   */
  readonly begun: string | null;
  readonly problem: {
    readonly message: string;
    readonly sinceMs: number;
    readonly nodeId: number;
  } | null;
}

export type ArchivedRef = readonly [gid: string, stateHash: string];

const RECORDS = new Catalog<ExportRecord>('safekeeping', 2);

export function exportRecordOf(state: ReadableState, use: ExportUse): ExportRecord {
  return RECORDS.get(state, use) ?? { last: null, begun: null, problem: null };
}

interface RecordExportInput {
  readonly term: number;
  readonly use: ExportUse;
  readonly change: Partial<ExportRecord>;
}

export const recordExport = adminCommand({
  name: 'recordSafekeeping',
  needs: 'cluster:admin',
  since: PLATFORM_VERSION,
  run(context: AdminContext, { term, use, change }: RecordExportInput): AdminOutcome<null> {
    if (term !== context.term) return OTHER_TERM;
    RECORDS.put(context.state, use, { ...exportRecordOf(context.state, use), ...change });
    return { kind: 'done', result: null };
  },
});

/** Returns the number of gids that it has handled. It ends early at the read budget. */
export const purgeArchived = adminCommand({
  name: 'purgeArchived',
  needs: 'cluster:admin',
  since: PLATFORM_VERSION,
  run(
    context: AdminContext,
    { archived }: { readonly archived: readonly ArchivedRef[] },
  ): AdminOutcome<number> {
    const jumps = timeJumpsOf(context.state);
    let count = 0;
    for (const [gid, stateHash] of archived) {
      if (context.table.hasReadEnough) break;
      const stored = context.table.readState(gid);
      if (stored !== undefined && hashPayload(stored) === stateHash) purge(context, gid, jumps);
      count += 1;
    }
    return { kind: 'done', result: count };
  },
});

/** All records of the history that expire by `untilMs` are archived. */
export const expireArchived = adminCommand({
  name: 'expireArchived',
  needs: 'cluster:admin',
  since: HISTORY_VERSION,
  run(context: AdminContext, { untilMs }: { readonly untilMs: number }): AdminOutcome<null> {
    raiseWatermark(context, untilMs);
    return { kind: 'done', result: null };
  },
});

export const COMMANDS = [purgeArchived, expireArchived, recordExport];
