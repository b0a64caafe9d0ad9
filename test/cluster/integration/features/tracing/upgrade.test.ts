// On the data of an old version.

import { expect, it } from 'vitest';
import { v1At } from '../../../../support/v1.ts';
import { openRecorded } from '../../lib/recorded-data.ts';

it('tracing waits until the upgrade is finalized, and then begins by itself', async () => {
  const { node, client } = await openRecorded('0.6.0', [
    'tracing: { endpoint: "http://127.0.0.1:4/v1/traces" }',
  ]);
  const v1 = v1At(node.node(1).url);
  const saga = { trans_type: 'saga', steps: [{ action: '', compensate: '' }], payloads: ['{}'] };
  const isTraced = async (gid: string) => {
    await client.post('submit', { gid, wait_result: true, ...saga });
    return (await v1('GET /v1/transactions/{gid}', { gid })).traceId !== undefined;
  };
  expect(await isTraced('before-finalizing')).toBe(false);

  await v1('POST /v1/upgrade/finalize', {});
  expect(await isTraced('after-finalizing')).toBe(true);
});
