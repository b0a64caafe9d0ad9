// What the cluster remembers of its archive and its scheduled backups, and the deletion of what has been archived.
//
// Does not own: the files. The leader writes them (loop.ts).
//
// Invariants
//   F1. While the settings of the cluster name an archive, only `purgeArchived` deletes transactions. So it does not matter
//       with which settings a leader was started.
//   F2. It deletes a transaction only if its state is still the one that was archived. Every change writes the state, and
//       a gid that is used again has another time of creation.

import { SETTINGS_HISTORY } from '../../engine/machine/admin/settings.ts';
import { OTHER_TERM } from '../../engine/machine/admin/targets.ts';
import type { DirectiveOutcome } from '../../engine/machine/admin/types.ts';
import { purge } from '../../engine/machine/advance.ts';
import type { DirectiveContext } from '../../engine/machine/creation.ts';
import { timeJumpsOf } from '../../engine/machine/time-jumps.ts';
import { Catalog, type ReadableState } from '../../engine/state/index.ts';
import { hashPayload } from '../../engine/transaction/index.ts';

export type SafekeepingUse = 'archive' | 'backup';

export interface SafekeepingRecord {
  /** The newest file that is whole, and when it was begun. */
  readonly last: {
    readonly file: string;
    readonly timeMs: number;
    readonly bytes: number;
    readonly nodeId: number;
  } | null;
  /** The name of a file that was begun and may not be whole. Whoever writes the next one removes what is left of it. */
  readonly begun: string | null;
  readonly problem: {
    readonly message: string;
    readonly sinceMs: number;
    readonly nodeId: number;
  } | null;
}

export type Archived = readonly [gid: string, stateHash: string];

const RECORDS = new Catalog<SafekeepingRecord>('safekeeping', 2);

export function safekeepingOf(state: ReadableState, use: SafekeepingUse): SafekeepingRecord {
  return RECORDS.get(state, use) ?? { last: null, begun: null, problem: null };
}

export function hasArchive(state: ReadableState): boolean {
  return (SETTINGS_HISTORY.newest(state)?.values['archive.destination'] ?? '') !== '';
}

interface Recording {
  readonly term: number;
  readonly use: SafekeepingUse;
  readonly change: Partial<SafekeepingRecord>;
}

export function recordSafekeeping(
  context: DirectiveContext,
  { term, use, change }: Recording,
): DirectiveOutcome<null> {
  if (term !== context.term) return OTHER_TERM;
  RECORDS.put(context.state, use, { ...safekeepingOf(context.state, use), ...change });
  return { kind: 'done', answer: null };
}

/** Answers with the number of those that it has dealt with. It ends early when it has read enough. */
export function purgeArchived(
  context: DirectiveContext,
  { archived }: { readonly archived: readonly Archived[] },
): DirectiveOutcome<number> {
  const jumps = timeJumpsOf(context.state);
  let count = 0;
  for (const [gid, stateHash] of archived) {
    if (context.table.hasReadEnough) break;
    const stored = context.table.readState(gid);
    if (stored !== undefined && hashPayload(stored) === stateHash) purge(context, gid, jumps);
    count += 1;
  }
  return { kind: 'done', answer: count };
}
