// Responses of real providers that move money wrongly if they are read by their status alone. The
// cluster reads them for a saga, and the client for a workflow.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type {
  CallKeyOptions,
  CallStep,
  ProviderOutcome,
  ProviderRefusal,
} from '../../../src/client/index.ts';
import { explore, startCluster, type TestCluster } from '../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';
import {
  type Account,
  accountOn,
  CHARGES,
  findingOf,
  ordering,
  REFUNDS,
  sceneOf,
} from './payment-scenes.ts';

interface Rules {
  readonly idempotency?: CallKeyOptions;
  readonly refusedBy?: readonly ProviderRefusal[];
  readonly outcome?: ProviderOutcome;
  readonly refund?: ProviderOutcome;
}

const SHIP = 'http://shop/ship';
const RESULT_CODE = {
  field: {
    path: '/resultCode',
    success: ['Authorised'],
    failure: ['Refused'],
    ongoing: ['Pending'],
  },
} as const;
const BUT_IN_USE = { status: 422, path: '/errorCode', except: [704] } as const;
const DECLINED = {
  status: 422,
  path: '/details/0/issue',
  values: ['INSTRUMENT_DECLINED'],
} as const;

const saga =
  ({ refund = ANY_2XX, ...rules }: Rules) =>
  ({ client }: TestCluster): Promise<unknown> =>
    client
      .saga({ gid: 'order-1' })
      .add({
        action: CHARGES,
        compensate: REFUNDS,
        ...WITH_KEY,
        ...rules,
        compensateOutcome: refund,
      })
      .add({ action: SHIP, compensate: '' })
      .submit();

const workflow = ({ refund = ANY_2XX, ...rules }: Rules, more: Partial<CallStep> = {}) =>
  ordering(async (flow) => {
    const compensate = { url: REFUNDS, outcome: refund };
    await flow.call('charge', { url: CHARGES, ...WITH_KEY, compensate, ...rules, ...more });
    await flow.call('ship', { url: SHIP, compensate: false });
  });

type Reply = readonly [status: number, body: unknown, headers?: Record<string, string>];
const AUTHORISED: Reply = [200, { resultCode: 'Authorised' }];
const LOST: Reply = [502, {}];

/** The provider gives the replies in turn, and then repeats the last. Shipping is refused. */
async function ordered(
  start: (cluster: TestCluster, account: Account) => Promise<unknown>,
  charges: readonly Reply[],
  refunds: readonly Reply[] = [[200, {}]],
) {
  const cluster = await startCluster({ withoutReceipts: [CHARGES, REFUNDS, SHIP] });
  onTestFinished(() => cluster.close());
  const account = accountOn(cluster);
  const callsOf = (url: string) => cluster.calls.filter((call) => call.url === url);
  for (const [url, replies] of [
    [CHARGES, charges],
    [REFUNDS, refunds],
    [SHIP, [[409, {}]]],
  ] as const) {
    let count = 0;
    cluster.serve(url, () => {
      const [status, body, headers = {}]: Reply = replies[Math.min(count++, replies.length - 1)]!;
      return Response.json(body, { status, headers });
    });
  }
  await cluster.run(start(cluster, account));
  await cluster.skip('1h');
  const record = async () => (await cluster.run(cluster.client.query('order-1')))!;
  const counts = [CHARGES, REFUNDS].map((url) => callsOf(url).length);
  return { cluster, callsOf, record, counts, status: (await record()).status };
}

describe.each([
  ['a saga', saga],
  ['a workflow', workflow],
])('in %s', (_, paying) => {
  const rules = { refusedBy: [402, BUT_IN_USE, DECLINED, { status: 400 }], outcome: RESULT_CODE };

  it.each<[string, Reply]>([
    ["Adyen's 422 for a key in use", [422, { errorCode: '704' }]],
    ['a 422 without an error code', [422, { errorCode: null }]],
    ["PayPal's 422 for a repeat", [422, { details: [{ issue: 'ORDER_ALREADY_CAPTURED' }] }]],
    ['a listed error with another status', [404, { errorCode: '101' }]],
    ['a 401', [401, {}]],
    ["a gateway's 403", [403, {}]],
    ['a 429', [429, {}]],
    ['a pending payment', [200, { resultCode: 'Pending' }]],
    ['a result that is not listed', [200, { resultCode: 'New' }]],
  ])('%s leaves the outcome open, so the charge is refunded', async (_, reply) => {
    const { status, counts, callsOf } = await ordered(paying(rules), [LOST, reply, AUTHORISED]);
    expect([status, ...counts]).toEqual(['failed', 3, 1]);
    expect(new Set(callsOf(CHARGES).map(({ headers }) => headers['idempotency-key'])).size).toBe(1);
  });

  it.each<[string, Reply]>([
    ['a refusal in a 200', [200, { more: 'x'.repeat(20_000), resultCode: 'Refused' }]],
    ['an error that is not excepted', [422, { more: 'x'.repeat(20_000), errorCode: '101' }]],
    ['a listed error', [422, { details: [{ issue: 'INSTRUMENT_DECLINED' }] }]],
    ['a status that is vouched for', [400, 'no']],
  ])('%s refuses, and nothing is shipped or refunded', async (_, reply) => {
    const { status, counts, callsOf } = await ordered(paying(rules), [LOST, reply]);
    expect([status, ...counts, callsOf(SHIP).length]).toEqual(['failed', 2, 0, 0]);
  });

  it.each([400, 403, 404, 422])(
    'a plain %i refuses the first attempt, and no repeat',
    async (code) => {
      const plain = paying({ refusedBy: [code] });
      const first = await ordered(plain, [[code, {}], AUTHORISED]);
      expect([first.status, ...first.counts]).toEqual(['failed', 1, 0]);
      const repeated = await ordered(plain, [LOST, [code, {}], AUTHORISED]);
      expect([repeated.status, ...repeated.counts]).toEqual(['failed', 3, 1]);
    },
  );

  it('a plain status that answers a repeat says why it does not refuse', async () => {
    const { record } = await ordered(paying({ refusedBy: [422] }), [LOST, [422, {}]]);
    expect((await record()).lastError).toMatch(
      /answered 422, which refuses only a first attempt.*"assent txn resolve"/,
    );
  });

  it('a refund that fails with 200 is not taken for done', async () => {
    const refund = {
      field: { path: '/status', success: ['succeeded'], failure: ['failed'] },
    } as const;
    const replies = ['failed', 'new', 'succeeded'].map((status): Reply => [200, { status }]);
    const { status, counts } = await ordered(paying({ refund }), [AUTHORISED], replies);
    expect([status, ...counts]).toEqual(['failed', 1, 3]);
  });

  it('a stored 500 ends with an operator, and never with another key', async () => {
    const { cluster, record, callsOf } = await ordered(
      paying({ idempotency: { lifetime: '1h' } }),
      [[500, {}]],
    );
    await cluster.skip('2h');
    expect((await record()).lastError).toContain('outcome unknown, and not repeated');
    expect(new Set(callsOf(CHARGES).map(({ headers }) => headers['idempotency-key'])).size).toBe(1);
  });

  it("a key fits PayPal's 38 characters, and a repeat waits for Retry-After", async () => {
    const limited: Reply = [429, {}, { 'Retry-After': '600' }];
    const [first, second] = (await ordered(paying(rules), [limited, AUTHORISED])).callsOf(CHARGES);
    expect(first?.headers['idempotency-key']).toHaveLength(36);
    expect(second!.atMs - first!.atMs).toBeGreaterThanOrEqual(600_000);
  });

  it.each<[unknown, RegExp]>([
    [{ refusedBy: [{ ...DECLINED, status: 409 }] }, /except 401/],
    [{ refusedBy: [null] }, /\[0\] must be a status/],
    [{ refusedBy: [{ status: 422, path: '/code' }] }, /\[0\] must have either values or except/],
    [{ refusedBy: [{ ...DECLINED, except: [1] }] }, /must have either values or except/],
    [{ refusedBy: [{ status: 422, values: [1] }] }, /\[0\].path must be a JSON Pointer/],
    [{ refusedBy: [{ ...DECLINED, values: [] }] }, /values must be an array of 1 to 32/],
    [{ refusedBy: [{ status: 422, value: 1 }] }, /has no field "value"/],
    [{ outcome: { ...RESULT_CODE, failure: [402] } }, /outcome can only have a field/],
    [{ refund: { success: [404] } }, /outcome can only have a field/],
    [{ outcome: { field: { path: '/a' } } }, /success must list the values/],
  ])('%j is rejected', async (given, message) => {
    await expect(ordered(paying(given as Rules), [])).rejects.toThrow(message);
  });

  it('explore finds a decline with 200 that no rule reads', async () => {
    const declining = { declineStatus: 200, declineBody: { id: null } };
    const { message } = await findingOf({ ...sceneOf(paying({}), declining), depth: 1 });
    expect(message).toMatch(/succeed, paid 0.*declined with 200/s);
    const outcome = { field: { path: '/id', success: [0], failure: [null] } } as const;
    const exploration = await explore({ ...sceneOf(paying({ outcome }), declining), depth: 1 });
    expect(exploration.outcomes.rolledBack).toBeGreaterThan(0);
  }, 60_000);
});

it.each<[Reply, number]>([
  [[200, { resultCode: 'Refused' }], 0],
  [[422, { errorCode: '101' }], 0],
  [AUTHORISED, 1],
])("the cluster reads %j by a workflow's rules when it repeats a call", async (reply, refunds) => {
  const paying = workflow(
    { refusedBy: [BUT_IN_USE], outcome: RESULT_CODE },
    { retry: { maxAttempts: 1 } },
  );
  const { status, counts, callsOf } = await ordered(paying, [
    LOST,
    [422, { errorCode: '704' }],
    reply,
  ]);
  expect([status, ...counts]).toEqual(['failed', 3, refunds]);
  expect(callsOf(CHARGES).map(({ from }) => from)).toEqual(['program', 'cluster', 'cluster']);
});

it.each<[Partial<CallStep>, RegExp]>([
  [{ outcome: RESULT_CODE }, /outcome needs idempotency/],
  [{ compensate: { url: REFUNDS, outcome: RESULT_CODE } }, /need a call with idempotency/],
  [{ refusedBy: [DECLINED] }, /refusedBy must be a list of statuses/],
])('a call without a key rejects %j', async (more, message) => {
  const paying = ordering((flow) =>
    flow.call('charge', { url: CHARGES, compensate: false, ...more }),
  );
  await expect(ordered(paying, [])).rejects.toThrow(message);
});

it.each<[object, string]>([
  [{ refusedBy: [409] }, 'refusedBy must be a list'],
  [{ refusedBy: [{ status: 422, values: [1] }] }, 'refusedBy[0].path must be'],
  [{ encoding: 'xml' }, 'encoding must be one of json, form, got "xml"'],
  [{ headers: { 'a b': 'c' } }, 'headers: "a b" is not a header name'],
  [{ idempotency: { header: 'Host' } }, 'idempotency.header must be'],
  [{ idempotency: { lifetime: 5 } }, 'idempotency.lifetime, in ms, must be an integer from 1000'],
  [
    { idempotency: { lookup: { url: `${CHARGES}/x`, settleTime: 5 } } },
    'idempotency.lookup.settleTime, in ms, must be',
  ],
  [
    { outcome: { ...RESULT_CODE, failure: [402] } },
    'outcome can only have a field: its step has an idempotency key, so refusedBy lists',
  ],
  [
    { compensate: { url: REFUNDS, inputs: { refused_by: 'id' }, outcome: ANY_2XX } },
    'compensate.inputs.refused_by ',
  ],
  [
    {
      payload: { ID: 'order-1' },
      compensate: { url: REFUNDS, inputs: { id: '/id' }, outcome: ANY_2XX },
    },
    'compensate.inputs.id is a field that the payload has already',
  ],
  [{ headers: { a: 'x'.repeat(8_180) } }, 'the headers, inputs, rules and lookup of its call'],
  [
    { compensate: { url: `${REFUNDS}/{id}`, outcome: ANY_2XX } },
    'compensate.url has the placeholder {id}',
  ],
  [
    { compensate: { url: 'refunds' }, idempotency: undefined, outcome: undefined },
    'compensate.url must be',
  ],
])("the cluster's error about %j names the step and the option", async (more, message) => {
  await expect(ordered(workflow({}, more), [])).rejects.toThrow(`step charge: ${message}`);
});

it('so does that about a later step, as the error of its workflow', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const paying = ordering(async (flow) => {
    await flow.call('first', { url: CHARGES, compensate: false });
    await flow.call('second', {
      url: CHARGES,
      ...WITH_KEY,
      refusedBy: [409],
      compensate: false,
    });
  });
  const { record } = await ordered(paying, [AUTHORISED]);
  expect((await record()).lastError).toContain('step second: refusedBy must be a list');
});

describe.each<[string, Reply, string]>([
  ['without it', [200, { ID: 'ch_1' }], '/id is missing or null'],
  ['over 64 KiB', [200, { id: 'ch_1', more: 'x'.repeat(70_000) }], 'not JSON of up to 65536'],
])('no refund is sent without its id, after a response %s', (_, reply, why) => {
  const compensate = { url: REFUNDS, inputs: { id: '/id' }, outcome: ANY_2XX } as const;
  const compensateInputs = { id: { path: '/id' } };

  it.each([
    ['in a saga', saga({ compensateInputs } as Rules), 'submitted'],
    ['in a workflow', workflow({}, { compensate }), 'aborting'],
  ])('%s', async (_, paying, expected) => {
    const { status, record, callsOf } = await ordered(paying, [reply]);
    expect([status, callsOf(REFUNDS).length]).toEqual([expected, 0]);
    expect(JSON.stringify(await record())).toContain(why);
  });
});

describe('a refund gets the id from a response of 60 KB', () => {
  const long: Reply = [200, { more: 'x'.repeat(60_000), id: 'ch_1' }];
  const sagaWith = (more: object) => (cluster: TestCluster) =>
    cluster.client
      .saga({ gid: 'order-1' })
      .add({
        action: CHARGES,
        compensate: REFUNDS,
        compensateInputs: { id: { path: '/id' } },
        ...more,
      })
      .add({ action: SHIP, compensate: '' })
      .submit();
  const compensate = { url: REFUNDS, inputs: { id: '/id' }, outcome: ANY_2XX } as const;

  it.each([
    ['in a saga', sagaWith({})],
    ['in a saga with keys', sagaWith({ ...WITH_KEY, compensateOutcome: ANY_2XX })],
    ['that a program has received', workflow({}, { compensate })],
    ['that the cluster has repeated', workflow({}, { compensate, retry: { maxAttempts: 1 } })],
  ])('%s', async (_, paying) => {
    const { status, callsOf } = await ordered(paying, [LOST, long]);
    expect(status).toBe('failed');
    expect(callsOf(REFUNDS).map(({ body }) => body)).toEqual(['{"id":"ch_1"}']);
  });
});
