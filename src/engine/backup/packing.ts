// Packs a backup: compresses it with gzip and encrypts it with age (https://age-encryption.org/v1).
// Unpacking undoes both, so `age --decrypt | gunzip` gives the format of backup-file.ts.
//
// Invariant: the work is done in slices, one per event loop iteration, and only as fast as the
// result is consumed.

import type { Buffer } from 'node:buffer';
import { pipeline } from 'node:stream';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { promisify } from 'node:util';
import { createGunzip, gzip } from 'node:zlib';
import { messageOf } from '../../base/errors.ts';
import { BackupError } from './types.ts';

type Chunks = AsyncIterable<Uint8Array>;

export interface Packing {
  readonly compression: 'none' | 'gzip';
  /** The age public keys. If there are none, the backup is not encrypted. */
  readonly recipients: readonly string[];
}

/** An age secret key, or the file key of one encrypted file, which its writer knows. */
export type BackupKey = string | Uint8Array;

const SLICE_BYTES = 256 * 1_024;
const GZIP = { level: 3, chunkSize: 64 * 1_024 };
const AGE_HEADER_BYTES_MAX = 4 * 1_024 * 1_024;
const compress = promisify(gzip);

/** Detects the outermost layer from the first ten bytes of a file. */
export function layerOf(start: Buffer): 'gzip' | 'age' | undefined {
  if (start[0] === 0x1f && start[1] === 0x8b) return 'gzip';
  return start.toString('latin1').startsWith('age-encryp') ? 'age' : undefined;
}

export function suffixOf({ compression, recipients }: Packing): string {
  return (compression === 'gzip' ? '.gz' : '') + (recipients.length > 0 ? '.age' : '');
}

/** Whether the recipient is not a valid age public key, for example because of a typo. */
export async function isInvalidRecipient(recipient: string): Promise<boolean> {
  const { Encrypter } = await import('age-encryption');
  try {
    new Encrypter().addRecipient(recipient);
    return false;
  } catch {
    return true;
  }
}

/** `onKey` gets the key of this one file, with which it can be read back. */
export function packed(pieces: Chunks, packing: Packing, onKey?: (key: BackupKey) => void): Chunks {
  const inner = packing.compression === 'gzip' ? compressed(pieces) : pieces;
  return packing.recipients.length === 0 ? inner : encrypted(inner, packing.recipients, onKey);
}

/** Compresses each slice separately: concatenated gzip members form a valid gzip file. */
async function* compressed(pieces: Chunks): AsyncGenerator<Uint8Array, void> {
  for await (const slice of sliced(pieces)) yield await compress(slice, GZIP);
}

async function* encrypted(
  pieces: Chunks,
  recipients: readonly string[],
  onKey: ((key: BackupKey) => void) | undefined,
): AsyncGenerator<Uint8Array, void> {
  const { Encrypter } = await import('age-encryption');
  const encrypter = new Encrypter();
  for (const recipient of recipients) encrypter.addRecipient(recipient);
  encrypter.addRecipient({
    wrapFileKey: (key) => {
      onKey?.(key);
      return [];
    },
  });
  yield* await encrypter.encrypt(webStreamOf(sliced(pieces)));
}

/** Decodes one layer. @throws BackupError, or what `pieces` throws. */
export async function* unpacked(
  layer: 'gzip' | 'age',
  path: string,
  pieces: Chunks,
  keys: readonly BackupKey[],
): AsyncGenerator<Uint8Array, void> {
  // Keep the input's errors apart, so that a failed download is not reported as a damaged file.
  const inputErrors: unknown[] = [];
  async function* input(): AsyncGenerator<Uint8Array, void> {
    try {
      yield* sliced(pieces);
    } catch (error) {
      inputErrors.push(error);
      throw error;
    }
  }
  try {
    yield* layer === 'age' ? decrypted(path, input(), keys) : decompressed(input());
  } catch (error) {
    if (inputErrors.length > 0) throw inputErrors[0];
    if (error instanceof BackupError) throw error;
    const why = `${layer}: ${messageOf(error).slice(0, 100)}`;
    throw new BackupError('BACKUP_DAMAGED', `${path} is cut off or was altered (${why})`);
  }
}

function decompressed(pieces: Chunks): Chunks {
  // An error reaches the reader through the stream.
  return pipeline(pieces, createGunzip({ chunkSize: GZIP.chunkSize }), () => undefined);
}

async function* decrypted(
  path: string,
  pieces: Chunks,
  keys: readonly BackupKey[],
): AsyncGenerator<Uint8Array, void> {
  const { Decrypter } = await import('age-encryption');
  const decrypter = new Decrypter();
  for (const key of keys)
    decrypter.addIdentity(typeof key === 'string' ? key : { unwrapFileKey: () => key });
  // This identity is tried only if no other key fits.
  decrypter.addIdentity({
    unwrapFileKey: () => {
      const why =
        keys.length === 0
          ? 'is encrypted; name the file of its secret key with --identity'
          : 'is encrypted for other keys than those of --identity, or its header was altered';
      throw new BackupError('DATA_REFUSED', `${path} ${why}`);
    },
  });
  let remainingBytes = AGE_HEADER_BYTES_MAX;
  async function* bounded(): AsyncGenerator<Uint8Array, void> {
    for await (const piece of pieces) {
      remainingBytes -= piece.length;
      if (remainingBytes < 0) throw new Error('the header does not end');
      yield piece;
    }
  }
  const content = await decrypter.decrypt(webStreamOf(bounded()));
  remainingBytes = Number.POSITIVE_INFINITY;
  yield* content;
}

async function* sliced(pieces: Chunks): AsyncGenerator<Uint8Array, void> {
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; at += SLICE_BYTES) {
      yield piece.subarray(at, at + SLICE_BYTES);
      await yieldToEventLoop();
    }
  }
}

function webStreamOf(pieces: AsyncGenerator<Uint8Array, void>): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await pieces.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    async cancel() {
      await pieces.return();
    },
  });
}
