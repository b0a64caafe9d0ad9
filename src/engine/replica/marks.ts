// Empty marker files that a replica leaves in its data directory for its next start.

import type { Fatal } from '../../base/ports.ts';
import type { Files } from '../log/index.ts';

/** The state is damaged, or differs from the majority's. Removed once a new state is open. */
export const REBUILD_MARK = 'rebuild-state';
/** The directory may be a stale copy. Removed once the node has caught up (start-check.ts). */
export const COPY_MARK = 'unverified-copy';
/** Set with `REBUILD_MARKER` if replaying the node's own log would give the wrong state again. */
export const FROM_PEER_MARK = 'rebuild-from-peer';
/** The log contradicts the leader's. Only an operator removes it. */
export const DIVERGED_MARK = 'diverged-log';

type RestartMark = typeof REBUILD_MARK | typeof COPY_MARK;
type Mark = RestartMark | typeof FROM_PEER_MARK | typeof DIVERGED_MARK;

/** Asks the launcher for a restart (exit 75). */
export class RebuildError extends Error {
  readonly code = 'REBUILD';
}

const REASONS: Readonly<Record<RestartMark, string>> = {
  [REBUILD_MARK]: 'the state must be rebuilt',
  [COPY_MARK]: 'the data directory is an older copy, and needs a new boot id',
};

export async function hasMark(files: Files, directory: string, mark: Mark): Promise<boolean> {
  return (await files.list(directory)).includes(mark);
}

export async function setMark(files: Files, directory: string, mark: Mark): Promise<void> {
  if (await hasMark(files, directory, mark)) return;
  const handle = await files.open(`${directory}/${mark}`, 'create');
  await handle.datasync();
  await handle.close();
  await files.syncDirectory(directory);
}

export async function clearMark(files: Files, directory: string, mark: Mark): Promise<void> {
  if (!(await hasMark(files, directory, mark))) return;
  await files.remove(`${directory}/${mark}`);
  await files.syncDirectory(directory);
}

/** Writes the marker file, then ends the process. */
export function restartWith(
  mark: RestartMark,
  deps: { readonly files: Files; readonly fatal: Fatal },
  directory: string,
  context: Readonly<Record<string, unknown>>,
): void {
  setMark(deps.files, directory, mark).then(
    () => deps.fatal(new RebuildError(REASONS[mark]), context),
    (cause: unknown) => deps.fatal(new RebuildError(REASONS[mark], { cause }), context),
  );
}
