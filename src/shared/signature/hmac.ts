// HMAC-SHA256 (RFC 2104) from two one-shot hashes, because `createHmac` takes twice as long for an
// input as short as a signed token.

import { createHmac, hash } from 'node:crypto';

const BLOCK_BYTES = 64;
const DIGEST_BYTES = 32;
const INPUT_BYTES_MAX = 4_096;
/** The input of the inner hash. All signers share it, which is safe as signing is synchronous. */
const INNER_INPUT = Buffer.allocUnsafeSlow(BLOCK_BYTES + INPUT_BYTES_MAX);

/** For a key of at most 64 bytes. The MAC is in base64url. */
export function hmacSigner(key: Uint8Array): (ascii: string) => string {
  const padded = (pad: number, length: number): Uint8Array =>
    Uint8Array.from({ length }, (_, at) => (key[at] ?? 0) ^ pad);
  const innerPad = padded(0x36, BLOCK_BYTES);
  const outer = padded(0x5c, BLOCK_BYTES + DIGEST_BYTES);
  return (ascii) => {
    if (ascii.length > INPUT_BYTES_MAX)
      return createHmac('sha256', key).update(ascii).digest('base64url');
    INNER_INPUT.set(innerPad);
    const length = BLOCK_BYTES + INNER_INPUT.write(ascii, BLOCK_BYTES, 'latin1');
    const digest = hash('sha256', new Uint8Array(INNER_INPUT.buffer, 0, length), 'binary');
    for (let at = 0; at < DIGEST_BYTES; at += 1) outer[BLOCK_BYTES + at] = digest.charCodeAt(at);
    return hash('sha256', outer, 'base64url');
  };
}
