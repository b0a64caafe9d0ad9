import { expect, it } from 'vitest';
import { generateWorkerKeys, SignatureVerifier } from '../../../../src/client/index.ts';
import { parseKeys } from '../../../../src/shared/signature/keys.ts';
import { signerOf } from '../../../../src/shared/signature/token.ts';

it('a verified branch has the hints for its barrier', async () => {
  const { privateKeys, publicKeys } = generateWorkerKeys('orders');
  const [origin, url] = ['http://bank', '/pay?barrier_age=9&barrier_ids=01&barrier_pivot=1'];
  const request = { method: 'POST', body: '{}' };
  const ids = { gid: 'g', transactionType: 'saga', branchId: '01', op: 'action' };
  const sign = signerOf(parseKeys(privateKeys)[0]!, 'orders');
  const signature = sign({ ...request, ...ids, origin, path: url, principals: ['orders'] }, 0);
  const verifier = new SignatureVerifier(
    { workerKeys: { orders: publicKeys }, audience: origin, callers: 'any' },
    { nowMs: () => 0, wallMs: () => 0 },
  );
  const { branch } = await verifier.verify({ ...request, url, signature });
  expect(branch).toMatchObject({ ...ids, hints: { ageSeconds: 9, ids: ['01'], isPivot: true } });
});
