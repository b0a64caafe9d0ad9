// The files and errors that joining and removal share.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { NodeFiles } from '../../engine/log/index.ts';

/** Keeps a waiting node's birth id across restarts. */
export const BIRTH_NAME = 'birth';

/** The directory is not one on which this node may run. */
export class ForeignDataError extends Error {
  override readonly name = 'ForeignDataError';
  readonly code = 'DATA_REFUSED';
}

export async function writeDurably(directory: string, name: string, text: string): Promise<void> {
  await writeFile(join(directory, name), text, { flush: true });
  await new NodeFiles().syncDirectory(directory);
}
