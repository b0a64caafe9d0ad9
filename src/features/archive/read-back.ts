// Verifies a scheduled backup by reading it from its destination as a restore would. Only then does
// it count as successful, and older ones are deleted. With write-only credentials, it counts
// unverified.
//
// An incremental backup refers to *parts*: separate files that each hold one immutable file of
// finished transactions. Its *watermark* is the time up to which those transactions have expired.

import {
  BackupError,
  type BackupFile,
  countRecords,
  readBackup,
} from '../../engine/backup/index.ts';
import type { ExportContext } from './context.ts';
import { DestinationError, type StoredFile } from './destination.ts';

/** The size of one read. It is below the size limit of an object store's response. */
const CHUNK_BYTES = 2 * 1_024 * 1_024;

/**
 * Verifies a backup or a part, and removes a damaged file.
 * @throws if it is damaged or cannot be read, except that a 403 is only logged
 */
export async function readBack(context: ExportContext, file: StoredFile): Promise<void> {
  const { destination } = context;
  const { logger } = context.deps;
  const path = destination.location + file.name;
  try {
    const backup = await open(context, file);
    const { problems } = await countRecords(backup);
    // A part's problems are ignored. It has no watermark, so its counts may be off by the
    // transactions that had already expired when its file was merged.
    if (backup.part !== undefined) return;
    // Only logs incomplete transactions: they are incomplete in the cluster's state too, so another
    // backup would be no better.
    for (const reason of problems) {
      logger.error({ file: path, reason }, 'the backup has incomplete transactions');
    }
  } catch (error) {
    if (error instanceof BackupError) await destination.remove(file.name);
    if (!isReadForbidden(error)) throw error;
    logger.warn({ file: path }, 'the backup was not read back, because the key may not read it');
  }
}

/** A full backup has no parts. Undefined for a damaged backup, and after a 403. */
export async function incrementOf(
  context: ExportContext,
  file: StoredFile,
): Promise<BackupFile['increment']> {
  try {
    return (await open(context, file)).increment ?? { watermarkMs: 0, parts: [] };
  } catch (error) {
    if (error instanceof BackupError || isReadForbidden(error)) return undefined;
    throw error;
  }
}

/** Operators may choose write-only credentials as a protection. */
export function isReadForbidden(error: unknown): boolean {
  return error instanceof DestinationError && error.status === 403;
}

function open(context: ExportContext, { name, bytes }: StoredFile): Promise<BackupFile> {
  const { destination } = context;
  let window: { readonly offset: number; readonly bytes: Uint8Array } = {
    offset: 0,
    bytes: Buffer.of(),
  };
  const readAt = async (offset: number, length: number): Promise<Uint8Array> => {
    const pieces: Uint8Array[] = [];
    for (let at = offset; at < Math.min(offset + length, bytes); ) {
      if (at < window.offset || at >= window.offset + window.bytes.length) {
        window = {
          offset: at,
          bytes: await destination.read(name, at, Math.min(CHUNK_BYTES, bytes - at)),
        };
        if (window.bytes.length === 0) break;
      }
      const piece = window.bytes.subarray(at - window.offset, offset + length - window.offset);
      pieces.push(piece);
      at += piece.length;
    }
    await context.yieldIfOver();
    return Buffer.concat(pieces);
  };
  const path = destination.location + name;
  const key = context.fileKeys.get(name);
  return readBackup(
    { path, readAt, size: () => Promise.resolve(bytes), close: () => Promise.resolve() },
    key === undefined ? [] : [key],
  );
}
