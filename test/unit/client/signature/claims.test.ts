// Claims that a signer of ours never makes, and URLs that contradict the claims.

import { importJWK, SignJWT } from 'jose';
import { expect, it } from 'vitest';
import { SignatureVerifier } from '../../../../src/client/index.ts';
import { generateKey, parseKeys, publicKeys } from '../../../../src/shared/signature/keys.ts';
import { bodyDigest } from '../../../../src/shared/signature/token.ts';

const KEY = generateKey('EdDSA');
const ISSUED_S = 1_800_000_000;

async function verify({ url = '/refund', afterS = 0, exp = ISSUED_S + 300 }) {
  const call = { aud: 'https://bank', method: 'POST', path: url, body_sha256: bodyDigest('') };
  const branch = { gid: 'g', trans_type: 'saga', branch_id: '01', op: 'compensate' };
  const signature = await new SignJWT({ ...call, ...branch, iat: ISSUED_S, exp })
    .setProtectedHeader({ alg: 'EdDSA', kid: KEY.kid, typ: 'JWT' })
    .sign(await importJWK({ ...KEY }, 'EdDSA'));
  const verifier = new SignatureVerifier(
    { keys: publicKeys(parseKeys({ keys: [KEY] })), audience: call.aud, callers: 'any' },
    { nowMs: () => 0, wallMs: () => (ISSUED_S + afterS) * 1_000 },
  );
  return (await verifier.verify({ method: 'POST', url, signature, body: '' })).branch.gid;
}

it('a signature lasts five minutes and the skew, whatever its exp says', async () => {
  const exp = ISSUED_S + 86_400;
  expect(await verify({ exp, afterS: 360 })).toBe('g');
  await expect(verify({ exp, afterS: 361 })).rejects.toThrow('has expired');
});

it('every value of a repeated parameter must be the signed one', async () => {
  expect(await verify({ url: '/refund?gid=g&gid=g' })).toBe('g');
  await expect(verify({ url: '/refund?gid=g&gid=h' })).rejects.toThrow('another gid');
});
