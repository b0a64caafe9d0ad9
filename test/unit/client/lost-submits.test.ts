// Starts on commit whose submit is lost, so that the check-back or a retry must make up for it.

import { expect, it, onTestFinished } from 'vitest';
import { mongoBarrier } from '../../../src/client/index.ts';
import { MemoryCluster } from '../../../src/testing/cluster.ts';
import { CLUSTER_URL, textResponse } from '../../../src/testing/messages.ts';
import { MemoryMongo } from './lib/memory-mongo.ts';

const checkBack = 'http://shop/check';
const action = 'http://pay/charge';

/** Its check-back route responds with 200 to everything, and without a receipt. */
async function shop() {
  const ok = () => Response.json({});
  const cluster = new MemoryCluster({
    services: { [checkBack]: ok, [action]: ok },
    withoutReceipts: [action],
  });
  onTestFinished(() => cluster.close());
  await cluster.ready();
  const { network } = cluster;
  const submitted: string[] = [];
  network.intercept = (sent) => {
    if (!sent.url.pathname.endsWith('/submit')) return network.deliver(sent);
    submitted.push((JSON.parse(String(sent.body)) as { gid: string }).gid);
    return Promise.resolve(textResponse(400, 'lost'));
  };
  const options = { barrier: mongoBarrier(new MemoryMongo()), checkBack };
  const saga = cluster.client.saga({ gid: 'order', branchHeaders: { tenant: 'a' } });
  saga.add({ action, compensate: '' });
  return {
    cluster,
    submitted,
    start: () => cluster.run(saga.startOnCommit(options, () => 0)),
    callsOf: (url: string) => cluster.calls.filter((call) => call.url.startsWith(url)),
    post: (route: string, gid: string | undefined) =>
      cluster.run(
        network.deliver({
          from: 'program',
          method: 'POST',
          url: new URL(`/api/dtmsvr/${route}`, CLUSTER_URL),
          headers: [],
          body: Buffer.from(JSON.stringify({ gid, trans_type: 'msg' })),
        }),
      ),
  };
}

it("the check-back has the start's headers, and a 200 without a receipt starts nothing", async () => {
  const { cluster, start, callsOf } = await shop();
  await start();
  await cluster.skip('2m');
  expect(callsOf(checkBack)[0]?.headers).toMatchObject({ tenant: 'a' });
  expect(callsOf(action)).toEqual([]);
});

it('a retry submits the attempt that has committed, but not one that the cluster has forgotten', async () => {
  const { cluster, start, submitted, post } = await shop();
  await start();
  await start();
  expect(submitted).toEqual([submitted[0], submitted[0]]);
  await post('submit', submitted[0]);
  await cluster.skip('30d');
  await start();
  expect(submitted).toHaveLength(2);
});

it('OM3: the handle of a start that an operator has stopped does not read its gid', async () => {
  const { cluster, start, submitted, post } = await shop();
  const handle = await start();
  await post('forceStop', submitted[0]);
  await expect(cluster.run(handle.result())).rejects.toThrow('was stopped');
});
