// An incremental backup leaves out the history files that no longer change. Each is a part of its
// own, in the format of a backup, and lies beside the backups that name it.
//
// Invariant: no backup names a part that has expired by its watermark, and watermarks only rise. So
// such a part can be deleted once the oldest backup has passed it, whoever leads meanwhile.

import type { DividedImage } from '../store/index.ts';
import { encodeBackup, type Header } from './backup-file.ts';
import { partName } from './part-names.ts';

export interface IncrementalBackup {
  readonly parts: readonly { readonly name: string; readonly pieces: AsyncIterable<Uint8Array> }[];
  /** To be stored last. */
  readonly pieces: AsyncIterable<Uint8Array>;
}

export function encodeIncremental(header: Header, image: DividedImage): IncrementalBackup {
  const parts = image.settled.map(({ lastExpiryMs, hash, pairs }) => {
    const name = partName(lastExpiryMs, hash);
    return { name, pieces: encodeBackup({ ...header, part: name, pairs }) };
  });
  const { watermarkMs, pairs } = image;
  const increment = { watermarkMs, parts: parts.map(({ name }) => name) };
  return { parts, pieces: encodeBackup({ ...header, increment, pairs }) };
}
