// Verifies a backup while it streams, by the hash chain in src/engine/backup/backup-file.ts.
//
// HTTP does not always reveal a truncated response: a proxy may end it cleanly.

import { createHash } from 'node:crypto';
import { Failure } from './failure.ts';

const MAGIC = Buffer.from('ASSENTBK\x00\x01');
const LENGTH_BYTES = 4;
const HASH_BYTES = 32;
/** The limit exceeds the largest record of the state store (src/engine/store/config.ts). */
const FRAME_BYTES_MAX = 521 * 1_024 * 1_024;

function damaged(what: string): Failure {
  return new Failure(
    'failed',
    'BROKEN_OFF',
    `the backup ${what}, so nothing was saved`,
    'Try another node.',
  );
}

/** A parser that yields how many bytes it needs next, and is resumed with those bytes. */
function* frameReader(): Generator<number, undefined, Buffer> {
  let hash = yield MAGIC.length;
  if (!hash.equals(MAGIC)) throw damaged('has an unsupported format');
  for (;;) {
    const lengthPrefix = yield LENGTH_BYTES;
    const length = lengthPrefix.readUInt32BE();
    if (length > FRAME_BYTES_MAX) throw damaged('is corrupt');
    hash = createHash('sha256')
      .update(hash)
      .update(lengthPrefix)
      .update(yield length)
      .digest();
    if (!hash.equals(yield HASH_BYTES)) throw damaged('is corrupt');
    if (length === 0) return;
  }
}

/** Passes the chunks through. @throws Failure unless they form a complete backup */
export async function* checkedBackup(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const reader = frameReader();
  let needed = reader.next().value;
  let buffered: Buffer[] = [];
  let bufferedBytes = 0;
  for await (const chunk of chunks) {
    buffered.push(chunk);
    bufferedBytes += chunk.length;
    while (needed !== undefined && bufferedBytes >= needed) {
      const bytes = Buffer.concat(buffered);
      buffered = [bytes.subarray(needed)];
      bufferedBytes -= needed;
      needed = reader.next(bytes.subarray(0, needed)).value;
    }
    if (needed === undefined && bufferedBytes > 0) throw damaged('has trailing data');
    yield chunk;
  }
  if (needed !== undefined) throw damaged('is truncated');
}
