import { expect, it } from 'vitest';
import { appendChecksum, toBytes, verifiedValue } from '../../../../src/engine/store/layout.ts';

it('seals an empty value correctly, also one whose buffer has no memory', () => {
  const key = toBytes('\x03index');
  const checksummed = appendChecksum(key, new Uint8Array(new ArrayBuffer(0)));
  expect(verifiedValue(key, checksummed)).toHaveLength(0);
  expect(verifiedValue(toBytes('\x03other'), checksummed)).toBeUndefined();
});
