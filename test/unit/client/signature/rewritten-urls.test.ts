// Hosts and proxies rewrite a URL between the signer and the verifier.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { branchHandler, createRouter, SignatureVerifier } from '../../../../src/client/index.ts';
import { generateKey, parseKeys, serviceKeys } from '../../../../src/shared/signature/keys.ts';
import { signerOf } from '../../../../src/shared/signature/token.ts';

const ORIGIN = 'https://bank';
const KEYS = parseKeys({ keys: [generateKey()] });
const OPTIONS = { keys: serviceKeys(KEYS, [ORIGIN]), audience: ORIGIN, callers: 'any' } as const;
/** The Go SDK runs the same cases. */
const CASES = JSON.parse(
  readFileSync(
    new URL('../../../../sdk/go/internal/jws/testdata/targets.json', import.meta.url),
    'utf8',
  ),
) as readonly { what: string; signed: string; received: string; isSame: boolean }[];

function signatureOf(path: string, gid = 'o~1'): string {
  const branch = { gid, transactionType: 'workflow', branchId: 'pay~2', op: 'action' };
  const call = { ...branch, principals: [], origin: ORIGIN, method: 'POST', path, body: '' };
  return signerOf(KEYS[0]!, 'assent')(call, Date.now());
}

function isAccepted(signed: string, url: string, options = {}): Promise<boolean> {
  return new SignatureVerifier({ ...OPTIONS, ...options })
    .claimsOf({ method: 'POST', url, signature: signatureOf(signed), body: '' })
    .then(
      () => true,
      () => false,
    );
}

it.each(CASES)('a URL with $what is accepted: $isSame (TK5)', async (one) => {
  expect(await isAccepted(one.signed, one.received)).toBe(one.isSame);
});

it("a child's call reaches a Fetch handler whose host has written the query anew", async () => {
  const path = '/pay?gid=o~1&trans_type=workflow&branch_id=pay~2&op=action';
  const url = new URL(path, ORIGIN);
  url.searchParams.sort();
  const handler = createRouter(
    { '/pay': branchHandler(({ gid }) => gid) },
    { signature: OPTIONS },
  ).fetch;
  const headers = { 'assent-signature': signatureOf(path) };
  const response = await handler(new Request(url, { method: 'POST', headers }));
  expect([response.status, await response.text()]).toEqual([200, expect.stringContaining('o~1')]);
});

it.each([
  ['/api/pay?a=1', true],
  ['/pay?a=1', false],
  ['/bank/pay?a=1', false],
])('behind a proxy that replaces a prefix, %s is accepted: %s', async (url, expected) => {
  const prefixes = { strippedPrefix: '/bank', addedPrefix: '/api' };
  expect(await isAccepted('/bank/pay?a=1', url, prefixes)).toBe(expected);
});
