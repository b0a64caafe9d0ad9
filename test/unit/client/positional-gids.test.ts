// A retry that has gained a gid of its own must not start a second transaction beside the one that
// an earlier attempt has stored under a gid by position. The literal gids are those of 1.0.0-rc.5.

import { status as Status } from '@grpc/grpc-js';
import Database from 'libsql';
import { expect, it, onTestFinished } from 'vitest';
import {
  type AssentClient,
  type Branch,
  barrierSchema,
  createClient,
  createWorkflow,
  serveBranch,
  sqliteBarrier,
  typed,
} from '../../../src/client/index.ts';
import { FakeGrpcDtm } from './lib/fake-grpc-dtm.ts';
import { QUERY, started, TCC } from './lib/repeated-calls.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';
import { begun, S } from './typed-workflows/world.ts';

const [FIRST, SECOND] = ['Z2Fyt2NBRMKWx65izKSNJh', 'Mi2rZ6NDdtF8dtmTvmrB7r'];
const IN_BARRIER = 'L7rtTYo4gV9HuuyJBycqpv';
const IN_STEP = 'AYG5nFVSYCGYYN5sScZmBV';
const IN_FUNCTION = 'bb8rTz3LLDYurnQkxYTNsg';

const gid = 'own';
const callback = `${S}/callback`;
const checkBack = `${S}/check`;
const step = { action: `${S}/again`, compensate: '' };
const workflow = createWorkflow({
  name: 'w',
  signals: { go: typed<null>() },
  run: () => Promise.resolve(),
});

function newBarrier() {
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  return sqliteBarrier(database);
}

const sendOnCommit = (client: AssentClient, branch: Branch, id: string) =>
  client
    .msg()
    .add({ action: step.action })
    .sendOnCommit({ id, barrier: newBarrier(), branch, checkBack }, () => undefined);

it.each<[string, (client: AssentClient, branch: Branch) => Promise<unknown>]>([
  ['a saga', (client) => client.saga({ gid }).add(step).submit()],
  ['a saga with a retention', (client) => client.saga({ gid, gidRetention: '1d' }).add(step).run()],
  ['a message', (client) => client.msg({ gid }).add({ action: step.action }).prepare(checkBack)],
  ['a TCC', (client) => client.tcc((tcc) => tcc.callBranch(TCC), { gid })],
  [
    'an XA transaction',
    (client) => client.xa((xa) => xa.callBranch({ url: step.action }), { gid }),
  ],
  ['a workflow', (client) => client.startWorkflow(workflow, undefined, { gid, callback })],
  [
    "a worker's workflow",
    (client) =>
      client
        .worker({ callback, workflows: [workflow], verifyCallback: false })
        .start(workflow, undefined, { gid }),
  ],
  [
    'a signal with a start',
    (client) => client.signalWithStart(workflow, undefined, 'go', null, { gid, callback }),
  ],
  ['a message on commit', (client, branch) => sendOnCommit(client, branch, gid)],
  [
    'a saga on commit',
    (client, branch) =>
      client
        .saga({ gid })
        .add(step)
        .startOnCommit({ barrier: newBarrier(), branch, checkBack }, () => undefined),
  ],
])('GP1: %s does not pay again beside the gid of its position', async (_, start) => {
  const { cluster, client, pay, paid, deliver } = await started();
  await cluster.run(pay('ann', { gid: FIRST }));
  const errors: unknown[] = [];
  await deliver((branch) => start(client, branch).catch((error: unknown) => errors.push(error)));
  expect(errors).toMatchObject([
    { code: 'COORDINATOR', outcome: 'unknown', message: expect.stringContaining(FIRST) as unknown },
  ]);
  expect(await paid()).toEqual(['ann']);
});

it('GP1: a handler goes on once it passes the gid of each stored position', async () => {
  const { cluster, pay, paid, deliver } = await started();
  await cluster.run(pay('ann', { gid: FIRST }));
  await cluster.run(pay('bob', { gid: SECOND }));
  const handler = (second: string) => async () => {
    await pay('ann', { gid: FIRST });
    await pay('bob', { gid: second });
    await pay('cy', { gid });
  };
  expect(await deliver(handler('bob'))).toContain(SECOND);
  expect(await deliver(handler(SECOND))).toContain('SUCCESS');
  expect(await paid()).toEqual(['ann', 'bob', 'cy']);
});

it('GP1: a message on commit can have the gid of its position as its id', async () => {
  const { cluster, client, paid, deliver } = await started();
  await cluster.run(client.msg({ gid: FIRST }).add({ action: step.action }).prepare(checkBack));
  expect(await deliver((branch) => sendOnCommit(client, branch, FIRST))).toContain('done');
  expect(await paid()).toContain('again');
});

it("GP1: a barrier's function has positions of its own", async () => {
  const { cluster, pay, deliver } = await started();
  await cluster.run(pay('ann', { gid: IN_BARRIER }));
  const starts: Promise<void>[] = [];
  const body = await deliver((branch) => {
    newBarrier().call(branch, () => void starts.push(pay('ann', { gid })));
    return Promise.all(starts);
  });
  expect(body).toContain(IN_BARRIER);
});

it.each([
  ['step', IN_STEP],
  ['function', IN_FUNCTION],
])('GP1: a workflow is stuck if its %s would pay again', async (where, stored) => {
  const { at, cluster, pay, paid } = await started();
  await cluster.run(pay('ann', { gid: stored }));
  const handle = await begun(at, async (flow) => {
    await flow.sleep('first', '1s');
    if (where === 'step') await flow.step('pay', () => pay('ann', { gid }), { compensate: false });
    else await pay('ann', { gid });
  });
  expect(await paid()).toEqual(['ann']);
  expect(await cluster.run(handle.status())).toMatchObject({
    status: 'running',
    error: expect.stringContaining(stored) as unknown,
  });
});

it('GP1: over gRPC, the rejection is neither a refusal nor retried', async () => {
  const dtm = await FakeGrpcDtm.start(() => ({
    kind: 'status',
    code: Status.FAILED_PRECONDITION,
    details: `${FIRST} exists`,
    assentCode: 'POSITIONAL_GID_EXISTS',
  }));
  onTestFinished(() => dtm.stop());
  const client = createClient({ endpoints: [dtm.address], protocol: 'grpc', ...LONG_TIMEOUTS });
  onTestFinished(() => client.close());
  const { status, body } = await serveBranch(
    QUERY,
    () => client.saga({ gid }).add(step).submit(),
    () => undefined,
  );
  expect([status, body, dtm.received.length]).toEqual([500, expect.stringContaining(FIRST), 1]);
});
