// Typed workflows on a real cluster: across workers, changes of leader and a program that is down,
// and what an operator sees of them. test/unit/client/typed-workflows has the cases that need no processes.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { z } from 'zod';
import {
  type AssentClient,
  createClient,
  createWorkflow,
  FailureError,
  newGid,
  type Worker,
} from '../../../../src/client/index.ts';
import { assent } from '../../../support/command.ts';
import { until } from '../../../support/local-cluster.ts';
import { ANY_2XX } from '../../../support/outcomes.ts';
import { timeless, wordingOf } from '../../../support/wording.ts';
import { threeNodes } from '../lib/fixture.ts';

const on = threeNodes();
const calls = new Map<string, string[]>();
const failing = new Set<string>();
let origin = '';
let callbacks = 0;
let serving: Worker | undefined;
const clients: AssentClient[] = [];

async function respond(request: IncomingMessage, response: ServerResponse) {
  const url = new URL(request.url ?? '/', origin);
  const body = await text(request);
  if (url.pathname === '/typo') return void response.end('Welcome');
  if (url.pathname === '/gateway') return void response.writeHead(502).end();
  if (url.pathname === '/assent') {
    callbacks += 1;
    const answer = (await serving?.serveCallback(url)) ?? { status: 502, headers: {}, body: '' };
    response.writeHead(answer.status, answer.headers).end(answer.body);
    return;
  }
  const [gid = '', step, op] = ['gid', 'branch_id', 'op'].map(
    (name) => url.searchParams.get(name) ?? '',
  );
  if (failing.has(`${gid} ${step}`))
    return void response.writeHead(503).end('the ledger is locked');
  calls.set(gid, [...(calls.get(gid) ?? []), `${op} ${step} ${body}`]);
  response.writeHead(200, { 'assent-barrier': 'none' }).end(JSON.stringify({ id: `${step}-1` }));
}
const server = createServer((request, response) => void respond(request, response));

const order = createWorkflow({
  name: 'order',
  input: z.object({ amount: z.number(), timeoutMs: z.number().default(600_000) }),
  signals: { approval: z.object({ approved: z.boolean() }) },
  async run(flow, { amount, timeoutMs }) {
    const payload = { amount };
    const compensate = { url: `${origin}/release` };
    await flow.call('reserve', { url: `${origin}/reserve`, payload, compensate });
    const approval = await flow.waitFor('approval', { timeout: timeoutMs });
    if (!approval?.approved) throw new FailureError('not approved');
    const result = z.object({ id: z.string() });
    const retry = { initialInterval: 200, backoffCoefficient: 1 };
    const payment = await flow.call('charge', {
      url: `${origin}/charge`,
      payload,
      result,
      retry,
      compensate: false,
    });
    return { paymentId: payment.id };
  },
});

const RESERVE = 'action reserve {"amount":30}';
const CHARGE = 'action charge {"amount":30}';
const RELEASE = 'compensate reserve {"amount":30}';

function deploy(path = '/assent') {
  const client = createClient({ endpoints: on.cluster.nodes.map(({ url }) => url) });
  clients.push(client);
  const worker = client.worker({ callback: origin + path, workflows: [order] });
  serving = worker;
  return { client, worker };
}

async function waiting(input: { timeoutMs?: number } = {}) {
  const { client, worker } = deploy();
  const handle = await worker.start(order, { amount: 30, ...input }, { gid: newGid() });
  await until('it waits', 30_000, async () =>
    (await handle.status()).waitingFor === 'the signal approval' ? true : undefined,
  );
  return { client, worker, handle, gid: handle.gid };
}

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => {
  server.closeAllConnections();
  server.close();
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  for (const node of on.cluster.nodes) {
    if (node.child === undefined) await on.cluster.start(node.id);
  }
}, 60_000);

it('goes on in another process after the leader and the program have died', async () => {
  const { worker, gid } = await waiting();
  worker.halt();
  on.cluster.signal((await on.cluster.leader()).id, 'SIGKILL');
  const handle = deploy().client.workflow(order, gid);
  await handle.signal('approval', { approved: true });
  expect(await handle.result()).toEqual({ paymentId: 'charge-1' });
  expect(calls.get(gid)).toEqual([RESERVE, CHARGE]);
});

it('is rolled back by the cluster while its program is down', async () => {
  const { worker, client, gid } = await waiting();
  worker.halt();
  serving = undefined;
  const handle = client.workflow(order, gid);
  await handle.cancel('the customer left');
  await expect(handle.result()).rejects.toMatchObject({
    kind: 'cancelled',
    reason: 'the customer left',
  });
  expect(calls.get(gid)).toEqual([RESERVE, RELEASE]);
});

it('does not say that nothing was done after a force stop', async () => {
  const { handle, gid } = await waiting();
  const { url } = await on.cluster.leader();
  await assent(`txn force-stop ${gid} --reason test --yes`, { ASSENT_ENDPOINTS: url });
  await expect(handle.result()).rejects.toMatchObject({ kind: 'stopped', outcome: 'unknown' });
  expect(calls.get(gid)).toEqual([RESERVE]);
});

it('times out of a wait under a new leader, and refuses the late signal', async () => {
  const { handle, gid } = await waiting({ timeoutMs: 3_000 });
  on.cluster.signal((await on.cluster.leader()).id, 'SIGKILL');
  await expect(handle.result()).rejects.toMatchObject({ kind: 'failed', reason: 'not approved' });
  await expect(handle.signal('approval', { approved: true })).rejects.toThrow('has ended');
  expect(calls.get(gid)).toEqual([RESERVE, RELEASE]);
});

it('names a wrong callback URL at the first start', async () => {
  const gid = newGid();
  await expect(deploy('/typo').worker.start(order, { amount: 30 }, { gid })).rejects.toThrow(
    /callback URL http:.*\/typo: answered 200, but did not resume the workflow/,
  );
  expect(calls.has(gid)).toBe(false);
}, 60_000);

const command = (line: string) => assent(line, { ASSENT_ENDPOINTS: on.cluster.node(2).url });
const json = async (line: string): Promise<unknown> =>
  JSON.parse((await command(`${line} --json`)).stdout);
const cli = async (line: string) => {
  const { stdout, stderr } = await command(line);
  return stdout + stderr;
};

it('shows an operator the wait, takes a signal, and blames the service that fails', async () => {
  const { handle, gid } = await waiting();
  failing.add(`${gid} charge`);
  expect(await json('stuck')).toMatchObject({ groups: [] });
  expect(await cli(`txn explain ${gid}`)).toMatch(
    /waits for the signal approval; the wait times out in 10 min/,
  );
  expect(
    await wordingOf(command(`txn retry ${gid} --yes`), 0, { GID: gid }),
  ).toMatchInlineSnapshot(`
    "Nothing changes, because it does not wait for a call.

    Follow it: assent txn show GID"
  `);
  expect(await json(`txn signal ${gid} aproval`)).toMatchObject({ changed: true, awaited: false });
  expect(await wordingOf(command(`txn signal ${gid} approval --data yes`), 2)).toMatch(
    /\bdata\b.*JSON.*BAD_REQUEST/s,
  );
  await cli(`txn signal ${gid} approval --data true`);
  await expect
    .poll(() => cli(`txn show ${gid}`))
    .toMatch(/approval +signal +failed.*expected object/s);

  const approve = `txn signal ${gid} approval --data {"approved":true}`;
  expect(await json(approve)).toMatchObject({ changed: true, awaited: true });
  expect(await json(approve)).toMatchObject({ changed: false });
  await expect
    .poll(() => cli('stuck'))
    .toMatch(/http_503 +1 .*order +charge +answered 503: the ledger/s);
  expect(await cli(`txn explain ${gid}`)).toMatch(
    /order.*action charge at http:\S+,\s+which\s+returned\s+503/s,
  );
  expect(await cli(`txn show ${gid}`)).toMatch(/charge +action +retrying.*the ledger is locked/s);
  expect(await cli(`audit list --subject ${gid}`)).toContain('txn.signal');
  failing.clear();
  expect(await handle.result()).toEqual({ paymentId: 'charge-1' });
});

it('holds a step while its target is paused, without an attempt', async () => {
  const payments = origin.replace('127.0.0.1', 'localhost');
  const pay = createWorkflow({
    name: 'pay',
    run: (flow) =>
      flow.call('charge', {
        url: `${payments}/charge`,
        compensate: false,
        retry: { maxAttempts: 1 },
      }),
  });
  serving = deploy().client.worker({ callback: `${origin}/assent`, workflows: [pay] });
  await cli(`target pause ${payments} --reason migration --force`);
  const handle = await serving.start(pay, undefined);
  const { gid } = handle;
  await expect.poll(() => cli('stuck')).toMatch(/not_called +1 .*pay +charge/s);
  expect(await cli(`txn explain ${gid}`)).toMatch(/action\s+charge.*paused/s);
  const before = callbacks;
  await expect.poll(() => callbacks).toBeGreaterThan(before + 1);
  expect(calls.get(gid)).toBeUndefined();
  await cli(`target resume ${payments}`);
  await handle.result();
  expect(calls.get(gid)).toEqual(['action charge {}']);
});

it('shows where a step has thrown, and lets an operator record its result', async () => {
  function decline(): string {
    throw new Error('declined\nby the bank');
  }
  const service = 'https://provider.example/v1';
  const pay = createWorkflow({
    name: 'pay',
    run: (flow) =>
      flow.step('charge', decline, {
        service,
        compensate: false,
        retry: { initialInterval: '1h' },
      }),
  });
  serving = deploy().client.worker({ callback: `${origin}/assent`, workflows: [pay] });
  const handle = await serving.start(pay, undefined);
  const { gid } = handle;
  await expect
    .poll(() => cli('stuck --wide'))
    .toMatch(
      /provider.example:443 .*exception +1 .*charge +decline \(durable.test.ts:\d+:\d+\) +threw/,
    );
  expect(await cli(`txn show ${gid}`)).toMatch(
    /Stack trace of charge action, try 1:\n {2}at decline \(.*durable.test.ts:\d+:\d+\)\n {2}at /,
  );
  const resolve = `txn resolve ${gid} charge action --response {"id":"ch_1"} --reason booked`;
  expect(
    timeless(await wordingOf(command(`${resolve} --dry-run`), 0, { GID: gid })),
  ).toMatchInlineSnapshot(
    `"This would happen: The action of branch charge counts as a success, and is not run again. The workflow goes on with this result. Warning: Its work must have been done, and be noted in the barrier of the service, or a compensation finds nothing to undo. Warning: The function gets the response as the result of the step. One that does not fit its schema leaves the workflow stuck, until you record another. Warning: An earlier attempt may still reach the service. If one is running and brings a result, that stands instead. This was a dry run. Nothing was changed."`,
  );
  expect((await handle.status()).status).toBe('running');
  await cli(`${resolve} --yes`);
  expect(await handle.result()).toEqual({ id: 'ch_1' });
  const audit = await cli(`audit list --subject ${gid} --json`);
  expect(audit).toContain('txn.resolve-branch');
  expect(audit).not.toContain('ch_1');
});

it('gives an operator the URL and the key of a call with an unknown outcome, and no retry time', async () => {
  const url = `${origin}/gateway`;
  const pay = createWorkflow({
    name: 'pay',
    run: (flow) =>
      flow.call('charge', { url, idempotency: { lifetime: '3s' }, outcome: ANY_2XX, pivot: true }),
  });
  serving = deploy().client.worker({ callback: `${origin}/assent`, workflows: [pay] });
  const handle = await serving.start(pay, undefined);
  const { gid } = handle;
  await expect
    .poll(() => cli('stuck --wide'))
    .toMatch(/outcome_unknown +1 .* \d+ +- +pay +charge .*…/);
  const explained = await cli(`txn explain ${gid}`);
  expect(explained).toContain(`The URL is ${url}\n`);
  const [, key] = /The idempotency key is ([\da-f-]{36})\n/.exec(explained) ?? [];
  const shown = await cli(`txn show ${gid}`);
  expect(shown).toContain(`charge action: ${key}\n`);
  expect(shown).toMatch(/charge +action +unknown +\d+ +- /);
  await cli(`txn resolve ${gid} charge action --outcome refused --reason declined --yes`);
  await expect(handle.result()).rejects.toMatchObject({ kind: 'refused' });
});

it('lets an operator abort it, and mark a failing compensation as done', async () => {
  const { handle, gid } = await waiting();
  failing.add(`${gid} reserve`);
  expect(await cli(`txn abort ${gid} --reason fraud --yes`)).toMatch(
    /will undo .* in\s+branch\s+reserve/s,
  );
  await expect
    .poll(() => cli(`txn explain ${gid}`))
    .toMatch(/rolling back.*compensation\s+reserve.*503/s);
  await cli(`txn resolve ${gid} reserve compensate --reason released --yes`);
  await expect(handle.result()).rejects.toMatchObject({ kind: 'cancelled' });
  expect(calls.get(gid)).toEqual([RESERVE]);
});

it('tells the client that a force stop has undone nothing', async () => {
  const { handle, gid } = await waiting();
  expect(await cli(`txn force-stop ${gid} --reason manual --yes`)).toMatch(/reserve is NOT undone/);
  await expect(handle.result()).rejects.toMatchObject({ kind: 'stopped' });
  await expect(handle.cancel()).rejects.toThrow('cannot abort');
});
