// Empty marker files that a replica leaves in its data directory for its next start.

import type { Fatal } from '../../base/ports.ts';
import type { Files } from '../log/index.ts';

/** The state is damaged, or differs from the majority's. Removed once a new state is open. */
export const REBUILD_MARKER = 'rebuild-state';
/** The directory may be a stale copy. Removed once the node has caught up (start-check.ts). */
export const COPY_MARKER = 'unverified-copy';
/** Set with `REBUILD_MARKER` if replaying the node's own log would give the wrong state again. */
export const FROM_PEER_MARKER = 'rebuild-from-peer';
/** The log contradicts the leader's. Only an operator removes it. */
export const DIVERGED_MARKER = 'diverged-log';

type RestartMarker = typeof REBUILD_MARKER | typeof COPY_MARKER;
type Marker = RestartMarker | typeof FROM_PEER_MARKER | typeof DIVERGED_MARKER;

/** Asks the launcher for a restart (exit 75). */
export class RebuildError extends Error {
  readonly code = 'REBUILD';
}

const REASONS: Readonly<Record<RestartMarker, string>> = {
  [REBUILD_MARKER]: 'the state must be rebuilt',
  [COPY_MARKER]: 'the data directory is an older copy, and needs a new boot id',
};

export async function hasMarker(files: Files, directory: string, marker: Marker): Promise<boolean> {
  return (await files.list(directory)).includes(marker);
}

export async function setMarker(files: Files, directory: string, marker: Marker): Promise<void> {
  if (await hasMarker(files, directory, marker)) return;
  const handle = await files.open(`${directory}/${marker}`, 'create');
  await handle.datasync();
  await handle.close();
  await files.syncDirectory(directory);
}

export async function clearMarker(files: Files, directory: string, marker: Marker): Promise<void> {
  if (!(await hasMarker(files, directory, marker))) return;
  await files.remove(`${directory}/${marker}`);
  await files.syncDirectory(directory);
}

/** Writes the marker file, then ends the process. */
export function restartWith(
  marker: RestartMarker,
  deps: { readonly files: Files; readonly fatal: Fatal },
  directory: string,
  context: Readonly<Record<string, unknown>>,
): void {
  setMarker(deps.files, directory, marker).then(
    () => deps.fatal(new RebuildError(REASONS[marker]), context),
    (cause: unknown) => deps.fatal(new RebuildError(REASONS[marker], { cause }), context),
  );
}
