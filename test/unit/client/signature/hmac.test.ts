import { createHmac } from 'node:crypto';
import { expect, it } from 'vitest';
import { hmacSigner } from '../../../../src/shared/signature/hmac.ts';

it("equals Node's HMAC at every length, also when two keys take turns", () => {
  const keys = [Buffer.alloc(32, 0xc3), Buffer.alloc(64, 'key')];
  const signers = keys.map(hmacSigner);
  for (const length of [4_097, 4_096, 0, 1, 55, 56, 64, 600, 4_095, 70_000, 3]) {
    const input = 'abcdefg'.repeat(10_000).slice(0, length);
    expect(signers.map((sign) => sign(input))).toEqual(
      keys.map((key) => createHmac('sha256', key).update(input).digest('base64url')),
    );
  }
});
