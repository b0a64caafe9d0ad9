// Only real sockets can refuse a connection.

import { expect, it } from 'vitest';
import { createClient } from '../../../../src/client/index.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { startDevNode } from '../node/dev-node.ts';

it('a pivot whose connections are refused was never sent, so its saga rolls back', async () => {
  const client = createClient({ endpoints: [(await startDevNode(false)).url] });
  const kinds = [{}, { barrier: true }, WITH_KEY] as const;
  for (const [at, kind] of kinds.entries()) {
    const pivot = {
      action: `http://127.0.0.${at + 1}:9/pay`,
      compensate: '',
      pivot: true,
      ...kind,
    };
    await client
      .saga({ gid: `g${at}`, retryLimit: 1 })
      .add(pivot)
      .submit();
    await expect
      .poll(() => client.query(`g${at}`), { timeout: 30_000 })
      .toMatchObject({ status: 'failed', outcome: 'none' });
  }
});
