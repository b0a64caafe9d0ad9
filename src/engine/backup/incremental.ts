// An incremental backup leaves out the history files (docs/reference/glossary.md) that are unlikely to be
// merged again. Each of those is stored as a separate file (a part), in the format of a backup,
// beside the backups that refer to it.
//
// Invariant: no backup refers to a part that has expired by the backup's watermark, and watermarks
// only rise. So a part can always be deleted once the oldest backup's watermark has passed its expiry,
// even if the leader changes meanwhile.

import { hash as digestOf } from 'node:crypto';
import type { SplitImage } from '../store/index.ts';
import { encodeBackup, type Header } from './backup-file.ts';
import { partName } from './part-names.ts';

export interface IncrementalBackup {
  readonly watermarkMs: number;
  readonly parts: readonly { readonly name: string; readonly pieces: AsyncIterable<Uint8Array> }[];
  /** The content of the backup file itself, which must be stored after its parts. */
  readonly pieces: AsyncIterable<Uint8Array>;
}

/** Only backups with the same `series` id share parts. Encrypted backups need that separation. */
export function encodeIncremental(
  header: Header,
  image: SplitImage,
  series = '',
): IncrementalBackup {
  const parts = image.settled.map(({ lastExpiryMs, hash, pairs }) => {
    const name = partName(lastExpiryMs, series === '' ? hash : digestOf('sha256', series + hash));
    return { name, pieces: encodeBackup({ ...header, part: name, pairs }) };
  });
  const { watermarkMs, pairs } = image;
  const increment = { watermarkMs, parts: parts.map(({ name }) => name) };
  return { watermarkMs, parts, pieces: encodeBackup({ ...header, increment, pairs }) };
}
