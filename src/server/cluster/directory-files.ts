// The data directory files and errors that joining.ts and removal.ts share.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { NodeFiles } from '../../engine/log/index.ts';

/**
 * The file in which a node that waits to join a cluster keeps its birth id (the random id of its
 * data directory) across restarts.
 */
export const BIRTH_ID_FILE_NAME = 'birth';

/** This node may not run on the data directory. */
export class ForeignDataError extends Error {
  override readonly name = 'ForeignDataError';
  readonly code = 'DATA_REFUSED';
}

export async function writeDurably(directory: string, name: string, text: string): Promise<void> {
  await writeFile(join(directory, name), text, { flush: true });
  await new NodeFiles().syncDirectory(directory);
}
