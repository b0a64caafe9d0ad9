// What the cluster does for the defaults of 1.0, asked for as any HTTP client can.

import { expect, it, onTestFinished } from 'vitest';
import type { OperationRequest } from '../../../../src/engine/commands/index.ts';
import { VERSION_GATES } from '../../../../src/engine/operations/version-gates.ts';
import { startMemoryCluster } from '../../../../src/testing/cluster.ts';
import { operatorOf } from '../../client/typed-workflows/operator.ts';

const DEFAULTS = { defaults: '1.0', require_receipt: true };
const RECEIPT = { 'assent-barrier': 'none' };

function options(fields: object, gid = 'g') {
  return { gid, branchHeaders: { 'Assent-Options': JSON.stringify(fields) } };
}

async function start(respond: (url: URL, count: number) => ResponseInit = () => ({})) {
  const cluster = await startMemoryCluster();
  cluster.node.failsWithoutReceipt = false;
  onTestFinished(() => cluster.close());
  const urls: URL[] = [];
  const callsOf = (path: string) => urls.filter(({ pathname }) => pathname === path);
  const serve = (request: Request): Response => {
    const url = new URL(request.url);
    urls.push(url);
    return Response.json({}, respond(url, callsOf(url.pathname).length));
  };
  for (const origin of ['http://mail', 'http://mailbox']) cluster.serve(origin, serve);
  const submit = (fields: object, step: object = {}, gid = 'g') =>
    cluster.run(
      cluster.client
        .saga(options(fields, gid))
        .add({ action: 'http://mail/send', compensate: '', ...step })
        .submit(),
    );
  return { cluster, callsOf, submit, operator: operatorOf({ cluster }) };
}

it('NR1: parks a call at its third success without a receipt, also across repeats and leaders', async () => {
  const { cluster, callsOf, submit, operator } = await start();
  await submit(DEFAULTS);
  await cluster.skip('30d');
  await submit(DEFAULTS);
  await cluster.crashLeader();
  await cluster.skip('1d');
  expect(callsOf('/send')).toHaveLength(3);
  expect(await operator.obstacle()).toMatchObject({
    errorKind: 'no_receipt',
    nextTryMs: undefined,
  });

  await operator.retry();
  await cluster.skip('1d');
  expect(callsOf('/send')).toHaveLength(4);

  await operator.resolve('01', {});
  expect((await cluster.ended('g')).status).toBe('succeed');
  expect(callsOf('/send')).toHaveLength(4);
});

it('NR1: resolving one parked call sends no other', async () => {
  const { cluster, callsOf, operator } = await start();
  const saga = cluster.client.saga({ ...options(DEFAULTS), concurrent: true });
  for (const path of ['send', 'text']) saga.add({ action: `http://mail/${path}`, compensate: '' });
  await cluster.run(saga.submit());
  await cluster.skip('1d');
  for (const branchId of ['01', '02']) {
    await operator.resolve(branchId, {});
    await cluster.skip('1d');
  }
  expect([callsOf('/send').length, callsOf('/text').length]).toEqual([3, 3]);
  expect((await cluster.ended('g')).status).toBe('succeed');
});

it("NR1: dtm's resetCronTime finds a call in its backoff, and no parked call", async () => {
  const { cluster, submit } = await start(({ pathname }) => ({
    status: pathname === '/down' ? 500 : 200,
  }));
  await submit(DEFAULTS);
  await submit(DEFAULTS, { action: 'http://mail/down' }, 'failing');
  await cluster.skip('1h');
  const found = cluster.node.serve((coordinator) => coordinator.dueLaterThan(0, 10));
  expect(await cluster.run(found)).toMatchObject({ value: ['failing'] });
});

it('never parks a check-back, which has no effect', async () => {
  const { cluster, callsOf } = await start();
  const message = cluster.client.msg(options(DEFAULTS)).add({ action: 'http://mail/send' });
  await cluster.run(message.prepare('http://mail/check'));
  await cluster.skip('1d');
  expect(callsOf('/check').length).toBeGreaterThan(5);
  expect(callsOf('/send')).toEqual([]);
});

it('lets a parked call succeed at a retry, once its receipt arrives', async () => {
  const { cluster, submit, operator } = await start((_, count) =>
    count > 3 ? { headers: RECEIPT } : {},
  );
  await submit(DEFAULTS);
  await cluster.skip('1d');
  await operator.retry();
  expect((await cluster.ended('g')).status).toBe('succeed');
});

it.each([
  ['a transaction without the defaults', { require_receipt: true }, 200],
  ['a refusal without a receipt', DEFAULTS, 409],
])('keeps retrying %s', async (_, fields, status) => {
  const { cluster, callsOf, submit, operator } = await start(() => ({ status }));
  await submit(fields);
  await cluster.skip('1d');
  expect(callsOf('/send').length).toBeGreaterThan(5);
  expect(await operator.obstacle()).toMatchObject({ errorKind: 'bad_answer' });
});

it.each([
  ['a listed service', { without_receipts: ['http://mail'] }, {}, 'succeed'],
  ['a listed path', { without_receipts: ['http://mail/send'] }, {}, 'succeed'],
  ['a read-only step', {}, { readOnly: true }, 'succeed'],
  ['a step that opts out', {}, { requireReceipt: false }, 'succeed'],
  [
    'a longer host name',
    { without_receipts: ['http://mail'] },
    { action: 'http://mailbox/send' },
    'submitted',
  ],
  [
    'a listed step that opts in',
    { without_receipts: ['http://mail'] },
    { requireReceipt: true },
    'submitted',
  ],
])('decides whether %s needs a receipt', async (_, fields, step, status) => {
  const { cluster, submit } = await start();
  await submit({ ...DEFAULTS, ...fields }, step);
  await cluster.skip('1h');
  expect(await cluster.run(cluster.client.queryStatus('g'))).toBe(status);
});

it.each([
  ['error', DEFAULTS, 2],
  ['refusal', { require_receipt: true }, 2],
  ['ongoing', DEFAULTS, 2],
  ['success', DEFAULTS, 1],
  ['a later word', DEFAULTS, 1],
  ['error', {}, 1],
])('reads a 200 with the verdict %s under %j', async (verdict, fields, calls) => {
  const { cluster, callsOf, submit } = await start((_, count) => ({
    headers: { ...RECEIPT, ...(count === 1 && { 'assent-verdict': verdict }) },
  }));
  await submit(fields);
  expect((await cluster.ended('g')).status).toBe('succeed');
  expect(callsOf('/send')).toHaveLength(calls);
});

it.each([
  [{}, DEFAULTS, undefined],
  [DEFAULTS, { without_receipts: ['http://mail'] }, '1.0'],
])('keeps the rules of a prepare with %j at a submit with %j', async (first, second, defaults) => {
  const { cluster, operator } = await start();
  const message = (fields: object) =>
    cluster.client.msg(options(fields)).add({ action: 'http://mail/send' });
  await cluster.run(message(first).prepare('http://mail/check'));
  await cluster.run(message(second).submit());
  await cluster.skip('1h');
  const { definition, state } = await operator.read();
  expect(definition.options.extensions?.defaults).toBe(defaults);
  expect(state.status).toBe(defaults === undefined ? 'succeed' : 'submitted');
});

it.each([
  [409, 1],
  [200, 2],
])('remembers the gid of a saga that got %d only if it was rolled back', async (status, calls) => {
  const { cluster, callsOf, submit } = await start(() => ({ status, headers: RECEIPT }));
  const fields = { ...DEFAULTS, remember_rollback: true };
  await submit(fields);
  await cluster.skip('89d');
  await submit(fields).catch((error: unknown) =>
    expect(error).toMatchObject({ ending: 'rolled-back' }),
  );
  await cluster.skip('1h');
  expect(callsOf('/send')).toHaveLength(calls);
});

it.each([
  [DEFAULTS, true],
  [{ require_receipt: true }, false],
])('tells the first retry its age under %j: %s', async (fields, hasAge) => {
  const { cluster, callsOf, submit } = await start((_, count) =>
    count === 1 ? { status: 504 } : { headers: RECEIPT },
  );
  await submit(fields);
  await cluster.ended('g');
  expect(callsOf('/send').map((url) => url.searchParams.has('barrier_age'))).toEqual([
    false,
    hasAge,
  ]);
});

it.each([
  [{ defaults: '2.0' }, 'Assent-Options.defaults must be "1.0"'],
  [{ without_receipts: 'http://mail' }, 'at most 32 URL prefixes'],
  [{ without_receipts: [''] }, 'at most 32 URL prefixes'],
  [{ without_receipts: ['http://'] }, 'each with a host'],
  [{ without_receipts: ['http://a,http://b'] }, 'each with a host'],
])('rejects %j', async (fields, message) => {
  const { submit } = await start();
  await expect(submit(fields)).rejects.toThrow(message);
});

it.each([{ defaults: '1.0' }, { withoutReceipts: ['http://mail'] }, { remembersRollback: true }])(
  '%j waits for cluster version 19',
  (extensions) => {
    const request = { kind: 'submit', transaction: { options: { extensions } } };
    const gate = VERSION_GATES.find(({ isUsedBy }) => isUsedBy(request as OperationRequest));
    expect(gate?.version).toBe(19);
  },
);
