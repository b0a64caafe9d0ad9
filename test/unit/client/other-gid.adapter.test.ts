// A record of another gid, from a coordinator that returns no Assent-Gid. The conformance suite has
// the cases with that header.

import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/index.ts';
import { FakeServer } from './lib/fake-dtm.ts';
import { FakeGrpcDtm } from './lib/fake-grpc-dtm.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';

const OTHER_GID = {
  message: 'the response is for the gid pay-8, but the request was for the gid pay-7',
  outcome: 'unknown',
};

it('a query does not return it', async () => {
  const transaction = { gid: 'pay-8', trans_type: 'saga', status: 'succeed' };
  const dtm = await FakeServer.start(() => ({ body: { transaction, branches: [] } }));
  onTestFinished(() => dtm.stop());
  const client = createClient({ endpoints: [dtm.url], ...LONG_TIMEOUTS });
  expect(await client.query('pay-8')).toMatchObject({ status: 'succeed' });
  await expect(client.query('pay-7')).rejects.toMatchObject(OTHER_GID);
});

it("dtm's workflow does not take its result over gRPC", async () => {
  const message = { Transaction: { Gid: 'pay-8', Status: 'succeed' } };
  const dtm = await FakeGrpcDtm.start(() => ({ kind: 'reply', message }));
  const client = createClient({ endpoints: [dtm.address], protocol: 'grpc', ...LONG_TIMEOUTS });
  onTestFinished(() => {
    client.close();
    dtm.stop();
  });
  const engine = client.workflows({ callback: 'svc:1/workflow.Workflow/Execute' });
  engine.register('pay', async () => undefined);
  await expect(engine.execute('pay', 'pay-7', new Uint8Array())).rejects.toMatchObject(OTHER_GID);
});
