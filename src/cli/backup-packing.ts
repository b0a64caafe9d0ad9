// Compresses a backup with gzip and encrypts it with age. The CLI does this, so that it can verify
// the plain backup first and the node is spared the work. engine/backup/packing.ts reads the
// result.

import { pipeline, Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import { Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { usageFailure } from './failure.ts';

type Chunks = AsyncIterable<Uint8Array>;

/** @throws Failure, which quotes no key, because the user may have passed a secret key. */
export function encrypterFor(recipients: readonly string[]): Encrypter {
  const encrypter = new Encrypter();
  for (const [at, recipient] of recipients.entries()) {
    try {
      encrypter.addRecipient(recipient);
    } catch {
      throw usageFailure(
        `recipient ${at + 1} is no public key of age (age1…), or has a typo`,
        '"assent backup keygen" makes one.',
      );
    }
  }
  return encrypter;
}

export async function compressAndEncrypt(
  chunks: Chunks,
  isCompressed: boolean,
  recipients: readonly string[],
): Promise<Chunks> {
  // An error reaches the reader through the stream.
  const inner = isCompressed ? pipeline(chunks, createGzip(), () => undefined) : chunks;
  if (recipients.length === 0) return inner;
  const stream = Readable.toWeb(Readable.from(inner, { objectMode: false }), {
    strategy: { highWaterMark: 1 },
  });
  return encrypterFor(recipients).encrypt(stream as ReadableStream<Uint8Array>);
}

/** `text` is a file as `age-keygen` writes it. */
export async function newKey(): Promise<{ readonly text: string; readonly recipient: string }> {
  const secret = await generateX25519Identity();
  const recipient = await identityToRecipient(secret);
  return { text: `# public key: ${recipient}\n${secret}\n`, recipient };
}
