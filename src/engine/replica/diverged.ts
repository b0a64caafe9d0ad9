// Stops a node whose committed entries contradict the leader's, and keeps it stopped. The others
// have lost commits, and this directory may hold the only copy, so nothing is rebuilt or truncated.

import type { Fatal } from '../../base/ports.ts';
import type { Files } from '../log/index.ts';
import { DIVERGED_MARKER, hasMarker, setMarker } from './markers.ts';

class DivergedError extends Error {
  readonly code = 'DATA_REFUSED';

  constructor(directory: string, cause?: Error) {
    super(
      `the log in ${directory} contradicts the leader's, so the data directories of other nodes were probably rolled back. This one may hold the only copy of acknowledged transactions: keep it, and see "A diverged log" in docs/operations/restore.md`,
      { cause },
    );
  }
}

/**
 * Writes a marker file before it stops: after a restart, the node could not tell which entries were
 * committed.
 */
export function stopAsDiverged(
  deps: { readonly files: Files; readonly fatal: Fatal },
  directory: string,
  cause: Error,
): void {
  const stop = (): void =>
    deps.fatal(new DivergedError(directory, cause), { reason: cause.message });
  setMarker(deps.files, directory, DIVERGED_MARKER).then(stop, stop);
}

/** @throws {DATA_REFUSED} */
export async function requireNotDiverged(files: Files, directory: string): Promise<void> {
  if (await hasMarker(files, directory, DIVERGED_MARKER)) throw new DivergedError(directory);
}
