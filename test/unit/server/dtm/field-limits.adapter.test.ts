// For every field of every route: the largest value that is taken, and the first one that is refused,
// before anything is replicated. The other protocols read into the same checks (grpc/bounds.test.ts has
// what is particular to gRPC).

import { describe, expect, it } from 'vitest';
import { barrierRows } from '../../../../src/client/barrier/rules.ts';
import { Branch } from '../../../../src/client/index.ts';
import type { OperationRequest } from '../../../../src/engine/commands/index.ts';
import { applied, saga, type TestApi, testApi } from '../fakes.ts';

/** A value of a field, as long or large or deep as it says. */
type Make<T = unknown> = (size: number) => T;

const MIB = 1024 * 1024;
const text: Make<string> = (size) => 'x'.repeat(size);
const url: Make<string> = (size) => `http://a/${'u'.repeat(size - 9)}`;
const nested = (depth: number): string => `${'['.repeat(depth)}1${']'.repeat(depth)}`;
/** Longer than what is always harmless. */
const padded = (json: string): string => `{"pad":"${'x'.repeat(1_100)}","a":${json}}`;
const values = (count: number): string => padded(`[${'0,'.repeat(count - 4)}0]`);
const headers = (count: number): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`x-${at}`, '']));
const steps = (count: number): object[] => Array.from({ length: count }, () => ({ action: '' }));
const payloads = (count: number): string[] => Array.from({ length: count }, () => '');

const base = { gid: 'g' };
const msg = { ...base, trans_type: 'msg' };
const workflow = { ...base, trans_type: 'workflow', req_extra: { status: 'succeed' } };
const rpc = { protocol: 'json-rpc', steps: [{ action: 'http://a/?method=Pay' }] };
const tcc = { ...base, trans_type: 'tcc', branch_id: '01' };
const xa = { ...base, trans_type: 'xa', branch_id: '01' };

/** Route, field, the largest value, what the refusal says, the body. */
const BODIES: readonly [string, string, number, string, (size: number) => object][] = [
  ['submit', 'gid', 128, 'gid must be at most 128 characters', (n) => saga({ gid: text(n) })],
  [
    'submit',
    'steps of a saga',
    1_000,
    'steps must be at most 1000, got 1001',
    (n) => saga({ steps: steps(n), payloads: payloads(n) }),
  ],
  [
    'submit',
    'steps of a message',
    2_000,
    'steps must be at most 2000, got 2001',
    (n) => ({
      ...msg,
      steps: steps(n),
      payloads: payloads(n),
    }),
  ],
  [
    'submit',
    'topics of a message',
    20,
    'steps must name at most 20 different topics, got 21',
    (n) => ({
      ...msg,
      steps: Array.from({ length: n }, (_, at) => ({ action: `topic://${at}` })),
      payloads: payloads(n),
    }),
  ],
  [
    'submit',
    'payloads',
    1_000,
    'payloads must be at most 1000',
    (n) => saga({ payloads: payloads(n) }),
  ],
  [
    'submit',
    'steps[].action',
    4_096,
    'steps[0].action must be at most 4096',
    (n) => saga({ steps: [{ action: url(n) }] }),
  ],
  [
    'submit',
    'steps[].compensate',
    4_096,
    'steps[0].compensate must be',
    (n) => saga({ steps: [{ action: '', compensate: url(n) }] }),
  ],
  [
    'submit',
    'steps[].data',
    4 * MIB,
    'all payloads and texts',
    (n) => saga({ steps: [{ action: '', data: text(n) }], payloads: [] }),
  ],
  [
    'submit',
    'payloads[]',
    4 * MIB,
    'all payloads and texts',
    (n) => saga({ steps: [{ action: '' }], payloads: [text(n)] }),
  ],
  [
    'submit',
    'the depth of params',
    62,
    'payloads[0] has more than 64 levels',
    (n) => saga({ ...rpc, payloads: [padded(nested(n + 1))] }),
  ],
  [
    'submit',
    'the values of params',
    20_000,
    'payloads[0] has more than 20000 values',
    (n) => saga({ ...rpc, payloads: [values(n)] }),
  ],
  [
    'submit',
    'the depth of what a topic may send',
    62,
    'payloads[0] has more than 64',
    (n) => ({
      ...msg,
      protocol: 'json-rpc',
      steps: [{ action: 'topic://t' }],
      payloads: [padded(nested(n + 1))],
    }),
  ],
  [
    'submit',
    'query_prepared',
    4_096,
    'query_prepared must be',
    (n) => ({
      ...msg,
      query_prepared: url(n),
    }),
  ],
  [
    'submit',
    'custom_data',
    65_536,
    'custom_data must be at most 65536 bytes, got 65537',
    (n) => saga({ custom_data: `{"a":"${text(n - 8)}"}` }),
  ],
  [
    'submit',
    'custom_data of a TCC',
    65_536,
    'custom_data must be at most 65536 bytes',
    (n) => ({
      ...tcc,
      custom_data: text(n),
    }),
  ],
  [
    'submit',
    'the depth of custom_data',
    62,
    'custom_data has more than 64 levels',
    (n) => saga({ custom_data: padded(nested(n + 1)) }),
  ],
  [
    'submit',
    'the values of custom_data',
    20_000,
    'custom_data has more than 20000',
    (n) => saga({ custom_data: values(n) }),
  ],
  [
    'prepareWorkflow',
    'custom_data',
    4 * MIB,
    'the input of this workflow must be at most 3145716 bytes',
    (n) => ({
      ...workflow,
      custom_data: `{"data":"${'A'.repeat(4 * Math.floor((n - 11) / 4))}"}${' '.repeat((n - 11) % 4)}`,
    }),
  ],
  [
    'submit',
    'branch_headers',
    64,
    'branch_headers must be at most 64',
    (n) => saga({ branch_headers: headers(n) }),
  ],
  [
    'submit',
    'branch_headers.x',
    8_191,
    'branch_headers must be at most 8192 bytes',
    (n) => saga({ branch_headers: { x: text(n) } }),
  ],
  [
    'submit',
    'req_extra.result',
    4 * MIB,
    'all payloads and texts',
    (n) => ({
      ...workflow,
      req_extra: { status: 'succeed', result: text(n) },
    }),
  ],
  ['registerBranch', 'gid', 128, 'gid must be', (n) => ({ ...tcc, gid: text(n) })],
  [
    'registerBranch',
    'branch_id',
    128,
    'branch_id must be at most 128 characters',
    (n) => ({
      ...tcc,
      branch_id: text(n),
    }),
  ],
  ['registerBranch', 'confirm', 4_096, 'confirm must be', (n) => ({ ...tcc, confirm: url(n) })],
  ['registerBranch', 'cancel', 4_096, 'cancel must be', (n) => ({ ...tcc, cancel: url(n) })],
  ['registerBranch', 'url', 4_096, 'url must be', (n) => ({ ...xa, url: url(n) })],
  [
    'registerBranch',
    'data',
    4 * MIB,
    'data must be at most 4194304 bytes',
    (n) => ({
      ...tcc,
      data: text(n),
    }),
  ],
  [
    'registerBranch',
    'the depth of params',
    62,
    'data has more than 64 levels',
    (n) => ({
      ...tcc,
      confirm: 'http://a/?method=Confirm',
      data: padded(nested(n + 1)),
    }),
  ],
  ['abort', 'trans_type', 64, 'trans_type must be', (n) => ({ ...base, trans_type: text(n) })],
  ['abort', 'gid', 128, 'gid must be', (n) => ({ gid: text(n), trans_type: 'tcc' })],
  ['forceStop', 'gid', 128, 'gid must be', (n) => ({ gid: text(n) })],
  ['resetNextCronTime', 'gid', 128, 'gid must be', (n) => ({ gid: text(n) })],
];

describe('the fields of a body', () => {
  it.each(BODIES)('%s: %s, up to %i', async (name, _field, largest, refusal, body) => {
    const { coordinator, post } = testApi();
    const taken = await post(name, body(largest));
    expect(taken.text.slice(0, 200)).not.toContain('must be');
    expect(coordinator.requests).toHaveLength(1);
    const refused = await post(name, body(largest + 1));
    expect([refused.status, refused.json.message]).toEqual([500, expect.stringContaining(refusal)]);
    expect(refused.text.length).toBeLessThan(400);
    expect(coordinator.requests).toHaveLength(1);
  });

  it('ids are as long as a barrier can store them, and no longer', async () => {
    const { coordinator, post } = testApi();
    const rowsOf = (id: string) =>
      barrierRows(new Branch({ gid: id, transactionType: 'saga', branchId: id, op: 'action' }));
    for (const id of [text(128), '订'.repeat(128)]) {
      await post('submit', saga({ gid: id }));
      await post('registerBranch', { ...tcc, branch_id: id });
      expect(rowsOf(id).own).toMatchObject({ gid: id, branchId: id });
    }
    expect(coordinator.requests).toHaveLength(4);
    expect(() => rowsOf(text(129))).toThrow('up to 128 characters');
  });

  it('a reason is never refused: what nobody remembers of it is not replicated', async () => {
    const { coordinator, post } = testApi();
    const reason = { rollback_reason: 'é'.repeat(MIB) };
    await post('submit', saga(reason));
    await post('abort', { ...base, trans_type: 'tcc', ...reason });
    await post('forceStop', { ...base, ...reason });
    await post('submit', { ...workflow, req_extra: { status: 'failed', ...reason } });
    expect(coordinator.requests.map(reasonOf)).toEqual(Array(4).fill('é'.repeat(2_048)));
  });

  it('words that are none are refused, and shown by their beginning', async () => {
    const long = 'w'.repeat(MIB);
    for (const [name, body] of [
      ['submit', saga({ trans_type: long })],
      ['submit', saga({ protocol: long })],
      ['submit', { ...workflow, req_extra: { status: long } }],
      ['registerBranch', { ...tcc, trans_type: long }],
      ['registerBranch', { ...tcc, trans_type: 'workflow', op: long }],
      ['registerBranch', { ...tcc, trans_type: 'workflow', op: 'action', status: long }],
      ['submit', saga({ wait_result: [long] })],
      ['submit', saga({ concurrent: { [long]: long } })],
    ] as const) {
      const { coordinator, post } = testApi();
      const { status, text: answer } = await post(name, body);
      expect(status).toBe(500);
      expect(answer).toContain('www');
      expect(answer.length).toBeLessThan(250);
      expect(coordinator.requests).toEqual([]);
    }
  });
});

function reasonOf(request: OperationRequest): string | undefined {
  switch (request.kind) {
    case 'submit':
      return request.transaction.workflowEnd?.rollbackReason ?? request.transaction.rollbackReason;
    case 'abort':
      return request.rollbackReason;
    case 'forceStop':
      return request.reason;
    case 'deleteTopic':
    case 'prepare':
    case 'prepareStart':
    case 'prepareWorkflow':
    case 'startWorkflow':
    case 'changeWorkflow':
    case 'registerBranch':
    case 'releaseQuarantine':
    case 'reportPayments':
    case 'directive':
    case 'resetNextCronTime':
    case 'subscribe':
    case 'unsubscribe':
      return undefined;
  }
}

/** Path, field, the largest value, what the refusal says. Headers bound the rest of a path. */
const QUERIES: readonly [string, string, number, string, Make<string>][] = [
  ['subscribe?url=http://a&topic=', 'topic', 256, 'topic must be', text],
  ['subscribe?topic=t&url=', 'url', 4_096, 'url must be', url],
  ['subscribe?topic=t&url=http://a&remark=', 'remark', 1_024, 'remark must be', text],
  ['unsubscribe?url=http://a&topic=', 'topic', 256, 'topic must be', text],
  ['unsubscribe?topic=t&url=', 'url', 4_096, 'url must be', text],
];

describe('the parameters of a query', () => {
  it.each(QUERIES)('%s: %s, up to %i', async (path, _field, largest, refusal, make) => {
    const { coordinator, get } = testApi();
    expect((await get(`/api/dtmsvr/${path}${make(largest)}`)).status).toBe(200);
    const refused = await get(`/api/dtmsvr/${path}${make(largest + 1)}`);
    expect([refused.status, refused.json.message]).toEqual([500, expect.stringContaining(refusal)]);
    expect(coordinator.requests).toHaveLength(1);
  });

  it.each(['all?position=', 'scanKV?position='])('%s up to 1024', async (path) => {
    const { coordinator, get } = testApi();
    const asked = (): number => coordinator.filters.length + coordinator.topicFilters.length;
    await get(`/api/dtmsvr/${path}${text(1_024)}`);
    expect(asked()).toBe(1);
    const refused = await get(`/api/dtmsvr/${path}${text(1_025)}`);
    expect(refused.json.message).toBe('position must be the next_position of an earlier response');
    expect(asked()).toBe(1);
  });

  it('a limit beyond the largest page is that page', async () => {
    const { coordinator, get } = testApi();
    for (const name of ['all', 'scanKV', 'resetCronTime']) {
      await get(`/api/dtmsvr/${name}?limit=999999999`);
    }
    const { filters, topicFilters, dueAsked } = coordinator;
    expect([...filters, ...topicFilters, ...dueAsked].map(({ limit }) => limit)).toEqual([
      1_000, 1_000, 1_000,
    ]);
  });

  it('resetCronTime wakes each with a command of its own, and tells how many in all', async () => {
    const { coordinator, get } = testApi();
    coordinator.due = { kind: 'value', value: Array.from({ length: 46 }, (_, at) => `g${at}`) };
    coordinator.outcome = async (request) =>
      applied({ count: request.kind === 'resetNextCronTime' ? request.gids.length : 0 });
    const { text: answer } = await get('/api/dtmsvr/resetCronTime?limit=45');
    expect(answer).toBe('{"has_remaining":true,"succeed_count":45}');
    const woken = coordinator.requests.map((request) =>
      request.kind === 'resetNextCronTime' ? request.gids : [],
    );
    expect(woken.every(({ length }) => length === 1)).toBe(true);
    expect(woken.flat()).toEqual(Array.from({ length: 45 }, (_, at) => `g${at}`));
  });

  it('a number of more than 15 digits is none', async () => {
    const { get } = testApi();
    for (const name of ['createTimeStart', 'createTimeEnd', 'limit']) {
      expect((await get(`/api/dtmsvr/all?${name}=${'9'.repeat(15)}`)).status).toBe(200);
      expect((await get(`/api/dtmsvr/all?${name}=${'9'.repeat(16)}`)).status).toBe(500);
    }
  });
});

describe('a call of JSON-RPC', () => {
  const call = (api: TestApi, changes: object) =>
    api.rpc({ jsonrpc: '2.0', id: '1', method: 'newGid', ...changes });

  it('has an id of up to 1024 characters, which is echoed', async () => {
    const api = testApi();
    expect((await call(api, { id: text(1_022) })).json.error).toBeNull();
    for (const id of [text(1_023), [text(MIB)]]) {
      const { text: answer } = await call(api, { id });
      expect(answer).toContain('-32700');
      expect(answer.length).toBeLessThan(250);
    }
  });

  it('names an unknown method by its beginning', async () => {
    const { text: answer } = await call(testApi(), { method: text(MIB) });
    expect(answer.length).toBeLessThan(250);
  });
});
