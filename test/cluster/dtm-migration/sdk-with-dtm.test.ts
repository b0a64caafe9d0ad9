// The TypeScript SDK against a real dtm server, set up as docs/reference/dtm.md says.

import { createServer, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { type handleUnaryCall, Server, ServerCredentials } from '@grpc/grpc-js';
import Database from 'libsql';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  type AssentClient,
  Branch,
  BranchError,
  barrierSchema,
  type ClientOptions,
  createClient,
  FailureError,
  RefusedError,
  serveBranch,
  sqliteBarrier,
} from '../../../src/client/index.ts';
import { served } from '../../support/guarded-callers.ts';
import { deployDtm } from './dtm-deployment.ts';

const END = { timeout: 30_000 };
const LIMIT_CENTS = 50;

let dtm: Awaited<ReturnType<typeof deployDtm>>;
beforeAll(async () => {
  dtm = await deployDtm('boltdb');
}, 600_000);
afterAll(() => dtm.destroy());

function urlOf(request: IncomingMessage): URL {
  return new URL(request.url ?? '/', 'http://service');
}

/** A service with the SDK's barrier. It refuses an action or a try above the limit. */
async function sdkService() {
  const database = new Database(':memory:');
  for (const statement of barrierSchema('sqlite')) database.exec(statement);
  const barrier = sqliteBarrier(database);
  const effects: string[] = [];
  const server = createServer((request, response) => {
    const url = urlOf(request);
    void serveBranch(url, async (branch) => {
      if (url.pathname === '/check-back') {
        barrier.queryPrepared(branch);
        return;
      }
      const { cents } = (await json(request)) as { readonly cents: number };
      barrier.call(branch, () => {
        if (cents > LIMIT_CENTS) throw new FailureError('above the limit');
        effects.push(url.pathname);
      });
    }).then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
  });
  const { url } = await served(server);
  onTestFinished(() => void database.close());
  return { url, effects, barrier };
}

/** Responds as dtm's clients do, without a receipt. */
async function dtmService() {
  const calls: string[] = [];
  const server = createServer((request, response) => {
    calls.push(urlOf(request).pathname);
    request.resume();
    response.writeHead(200, { 'content-type': 'application/json' }).end('{"dtm_result":"SUCCESS"}');
  });
  return { url: (await served(server)).url, calls };
}

/** The same over gRPC, with the methods Try, Confirm and Cancel. */
async function dtmGrpcService() {
  const calls: string[] = [];
  const server = new Server();
  const same = (bytes: Buffer): Buffer => bytes;
  for (const method of ['Try', 'Confirm', 'Cancel']) {
    const handle: handleUnaryCall<Buffer, Buffer> = (_call, respond) => {
      calls.push(method);
      respond(null, Buffer.alloc(0));
    };
    server.register(`/bank.Bank/${method}`, handle, same, same, 'unary');
  }
  const bind = promisify(server.bindAsync.bind(server));
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  onTestFinished(() => server.forceShutdown());
  return { address: `127.0.0.1:${port}`, calls };
}

function clientOf(options: ClientOptions): AssentClient {
  const client = createClient(options);
  onTestFinished(() => client.close());
  return client;
}

function step(url: string, cents = 30) {
  return { action: `${url}/do`, compensate: `${url}/undo`, payload: { cents } };
}

function tccBranch(url: string, cents = 30) {
  return {
    try: `${url}/try`,
    confirm: `${url}/confirm`,
    cancel: `${url}/cancel`,
    payload: { cents },
  };
}

// On bolt, dtm loses the branches of a gid that starts with another gid.
const optionsOf = (name: string) => ({
  gid: `${name}.`,
  waitResult: true,
  retryIntervalSeconds: 1,
});
const connect = (...withoutReceipts: string[]) =>
  clientOf({ endpoints: [dtm.url], withoutReceipts });

it('a saga calls both kinds of service once', async () => {
  const [ours, theirs] = [await sdkService(), await dtmService()];
  const saga = connect(theirs.url).saga(optionsOf('saga'));
  await saga.add(step(ours.url)).add(step(theirs.url)).submit();
  expect([ours.effects, theirs.calls]).toEqual([['/do'], ['/do']]);
});

it('a refused saga is rolled back', async () => {
  const [ours, theirs] = [await sdkService(), await dtmService()];
  const saga = connect(theirs.url).saga(optionsOf('refused'));
  const submitted = saga.add(step(theirs.url)).add(step(ours.url, 60)).submit();
  await expect(submitted).rejects.toThrow(RefusedError);
  await expect.poll(() => theirs.calls, END).toEqual(['/do', '/undo']);
  expect(ours.effects).toEqual([]);
});

it('a TCC confirms both kinds of service', async () => {
  const [ours, theirs] = [await sdkService(), await dtmService()];
  await connect(theirs.url).tcc(async (tcc) => {
    await tcc.callBranch(tccBranch(ours.url));
    await tcc.callBranch(tccBranch(theirs.url));
  }, optionsOf('tcc'));
  expect(ours.effects).toEqual(['/try', '/confirm']);
  expect(theirs.calls).toEqual(['/try', '/confirm']);
});

it('a try to an unlisted service without receipts is sent once, and cancelled', async () => {
  const theirs = await dtmService();
  const done = connect().tcc((tcc) => tcc.callBranch(tccBranch(theirs.url)), optionsOf('forgot'));
  await expect(done).rejects.toThrow(BranchError);
  await expect(done).rejects.toThrow('withoutReceipts');
  await expect.poll(() => theirs.calls, END).toEqual(['/try', '/cancel']);
});

it('a message on commit is sent once, and only after a commit', async () => {
  const [ours, theirs] = [await sdkService(), await dtmService()];
  const client = connect(theirs.url);
  const options = {
    id: 'message',
    barrier: ours.barrier,
    checkBack: `${ours.url}/check-back`,
  };
  const send = (business: () => void) =>
    client
      .msg()
      .add({ action: `${theirs.url}/mail`, payload: {} })
      .sendOnCommit(options, business);
  const refuse = (): never => {
    throw new FailureError('no funds');
  };
  await expect(send(refuse)).rejects.toThrow('no funds');
  expect(await send(() => undefined)).toMatchObject({ kind: 'done' });
  expect(await send(refuse)).toMatchObject({ kind: 'skipped' });
  await expect.poll(() => theirs.calls, END).toEqual(['/mail']);
});

it('a retried handler starts its saga once', async () => {
  const theirs = await dtmService();
  const client = connect(theirs.url);
  const call = new URL(`http://shop/?gid=outer&trans_type=saga&branch_id=01&op=action`);
  const handle = () =>
    serveBranch(call, async (branch) => {
      const options = { ...optionsOf('inner'), gid: branch.deriveGid('inner') };
      await client.saga(options).add(step(theirs.url)).submit();
    });
  expect(await handle()).toMatchObject({ status: 200 });
  await handle();
  expect(theirs.calls).toEqual(['/do']);
});

it('the check-back delivers a prepared message whose sender has crashed after its commit', async () => {
  const [ours, theirs] = [await sdkService(), await dtmService()];
  const client = connect(theirs.url);
  const gid = 'crashed.';
  await client
    .msg({ gid, timeoutToFailSeconds: 1, retryIntervalSeconds: 1 })
    .add({ action: `${theirs.url}/mail`, payload: {} })
    .prepare(`${ours.url}/check-back`);
  const local = new Branch({ gid, transactionType: 'msg', branchId: '00', op: 'msg' });
  ours.barrier.call(local, () => undefined);
  await expect.poll(() => theirs.calls, END).toEqual(['/mail']);
});

it("dtm's workflow calls a service without receipts", async () => {
  const theirs = await dtmService();
  const client = connect(theirs.url);
  const workflows = client.workflows({ callback: `${theirs.url}/resume` });
  workflows.register('order', async (run) => {
    await run.newBranch().call({ url: `${theirs.url}/do`, payload: {} });
  });
  await workflows.execute('order', 'workflow.', new Uint8Array());
  expect(theirs.calls).toEqual(['/do']);
  expect(await client.query('workflow.')).toMatchObject({ status: 'succeed' });
});

it('a TCC over gRPC confirms a listed service', async () => {
  const { address, calls } = await dtmGrpcService();
  const endpoints = [`127.0.0.1:${dtm.grpcPort}`];
  const client = clientOf({ protocol: 'grpc', endpoints, withoutReceipts: [address] });
  const url = `${address}/bank.Bank`;
  const branch = { try: `${url}/Try`, confirm: `${url}/Confirm`, cancel: `${url}/Cancel` };
  await client.tcc(
    (tcc) => tcc.callBranch({ ...branch, payload: new Uint8Array() }),
    optionsOf('grpc'),
  );
  expect(calls).toEqual(['Try', 'Confirm']);
});
