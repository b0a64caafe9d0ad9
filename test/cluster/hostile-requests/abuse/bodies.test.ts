// Requests that are well-formed HTTP, and say what no honest client would.

import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { list } from '../lib/shapes.ts';
import { expectInvalid, grpcSubmitOf, sagaOf, Victim } from './lib/victim.ts';

const victim = new Victim({
  'api.listLimitMax': '3',
  'scheduler.dueEntriesMax': '100',
  'scheduler.dueHorizonMs': '10m',
});
const CALL = { jsonrpc: '2.0', id: 'a', method: 'newGid' };

/** Undefined: the call has succeeded. */
async function rpcErrorOf(body: string | object): Promise<number | undefined> {
  const { status, text } = await victim.ask('/api/json-rpc', body);
  expect(status).toBe(200);
  return (JSON.parse(text) as { error: { code: number } | null }).error?.code;
}

/** For what JSON.stringify would not write. */
function sagaWith(members: string): string {
  return `${JSON.stringify(sagaOf('')).slice(0, -1)},${members}}`;
}

it('a body that is half of a JSON object is refused with a message', async () => {
  expectInvalid(await victim.submit('{'), 'not valid JSON');
  expect(await rpcErrorOf('{')).toBe(-32_700);
  expect((await victim.ask('/v1/settings', '{')).status).toBe(400);
});

it('lists that are nested 200,000 deep are refused before they are parsed', async () => {
  const nested = `${'['.repeat(200_000)}${']'.repeat(200_000)}`;
  expectInvalid(await victim.submit(nested), /^the body has .*(deep|levels)/);
  expect(await rpcErrorOf(nested)).toBe(-32_700);
  expect((await victim.ask('/v1/settings', `{"values":{"a":${nested}}}`)).status).toBe(400);
});

it('an object with a million keys is refused before it is parsed', async () => {
  expectInvalid(
    await victim.submit(`{${'"k":1,'.repeat(1_000_000)}"k":1}`),
    /^the body has .*values/,
  );
});

it('keys that name prototypes change nothing', async () => {
  for (const member of [
    '"__proto__":{"isAdmin":true}',
    '"constructor":{"prototype":{"isAdmin":true}}',
  ]) {
    expect((await victim.submit(sagaWith(member))).status).toBe(200);
    expectInvalid(await victim.submit(sagaWith(`"branch_headers":{${member}}`)), 'branch_headers');
    expect((await victim.ask('/v1/settings', `{${member}}`)).status).toBe(400);
    expect((await victim.ask('/v1/settings', `{"values":{${member}}}`)).status).toBe(400);
  }
  expectInvalid(await victim.submit(`{"__proto__":${JSON.stringify(sagaOf(''))}}`), 'gid');
  expect('isAdmin' in {}).toBe(false);
});

it('the key __proto__ in a map of gRPC is refused', async () => {
  const saga = sagaOf('', { branch_headers: { xxprotoxx: 'x' } });
  const message = grpcSubmitOf(saga);
  message.write('__proto__', message.indexOf('xxprotoxx'));
  const error = await victim.submitByGrpc(message);
  expect(error?.details).toMatchInlineSnapshot(
    `"BranchHeaders must not contain the key __proto__"`,
  );
  expect(error?.metadata.get('assent-code')).toEqual(['INVALID_REQUEST']);
  expect(await victim.statusOf(saga.gid)).toBeUndefined();
});

it('an odd gid is refused, or is mere text that reaches no header and no file name', async () => {
  for (const gid of ['g'.repeat(10_000), '', 'a\0b', 'a\u202eb']) {
    expectInvalid(await victim.submit(sagaOf('', { gid })), /^gid must [ -~]{1,200}$/);
  }
  for (const gid of ['a\r\nSet-Cookie:x', '../../etc', '%00']) {
    const { status, headers } = await victim.submit(sagaOf('', { gid }));
    expect([status, headers.get('set-cookie')]).toEqual([200, null]);
    expect(await victim.statusOf(gid.replace('\r\n', ''))).toBe('succeed');
  }
  const error = await victim.submitByGrpc(grpcSubmitOf(sagaOf('', { gid: 'a\r\nSet-Cookie:x' })));
  expect(error?.details).toContain('control characters');
  const files = readdirSync(victim.node.config.node.dataDir, { recursive: true });
  expect(files.join()).not.toMatch(/etc|Cookie|%00/);
});

it('a type that is none is refused, also if every object has a property of that name', async () => {
  for (const type of ['constructor', '__proto__', 'nope', undefined]) {
    expectInvalid(
      await victim.submit(sagaOf('', { trans_type: type })),
      'trans_type must be one of',
    );
  }
});

it('the methods of every object are no methods of JSON-RPC', async () => {
  for (const method of ['toString', 'hasOwnProperty', '__proto__']) {
    expect(await rpcErrorOf({ ...CALL, method })).toBe(-32_601);
  }
});

it('JSON-RPC takes no batch, no other version, and no call without a usable id', async () => {
  for (const count of [2, 10_000]) expect(await rpcErrorOf(list(count, () => CALL))).toBe(-32_700);
  expect(await rpcErrorOf({ ...CALL, id: undefined })).toBe(-32_600);
  expect(await rpcErrorOf({ ...CALL, jsonrpc: '1.0' })).toBe(-32_600);
  expect(await rpcErrorOf({ ...CALL, id: {} })).toBe(-32_700);
  expect(await rpcErrorOf({ ...CALL, id: 7 })).toBeUndefined();
});

it('branch headers that would change the request are refused by their name', async () => {
  for (const [name, value] of Object.entries({
    Host: 'x@y',
    'Proxy-Authorization': 'x',
    X: 'a\r\nY: b',
    é: '1',
  })) {
    const reply = await victim.submit(sagaOf('', { branch_headers: { [name]: value } }));
    expectInvalid(reply, name.replace('é', '\\u00e9'));
  }
});

it('a timeout must be an integer that is not negative', async () => {
  for (const value of ['-1', '1e400', '"5"', '1.5']) {
    expectInvalid(
      await victim.submit(sagaWith(`"timeout_to_fail":${value}`)),
      'timeout_to_fail must be an integer',
    );
  }
});

it('a saga with too many steps, or with an order that cannot be kept, is refused', async () => {
  expectInvalid(
    await victim.submit(sagaOf('', { steps: list(1_001, () => ({ action: '' })) })),
    'steps must be at most',
  );
  const ordered = (orders: object) =>
    victim.submit(
      sagaOf('', {
        steps: [{ action: '' }, { action: '' }],
        payloads: ['', ''],
        custom_data: JSON.stringify({ concurrent: true, orders }),
      }),
    );
  expectInvalid(await ordered({ 0: [1], 1: [0] }), 'wait for itself');
  expectInvalid(await ordered({ 0: [99] }), 'name step 99');
});

it('lists keep their limit, whatever is asked for', async () => {
  for (const topic of list(4, String)) {
    await victim.submit(sagaOf(''));
    await victim.ask(`/api/dtmsvr/subscribe?topic=${topic}&url=http://a`);
  }
  for (const [route, field] of Object.entries({ all: 'transactions', scanKV: 'kv' })) {
    const ask = (query: string) => victim.ask(`/api/dtmsvr/${route}?cat=topics&${query}`);
    expect(JSON.parse((await ask('limit=1000000')).text)).toHaveProperty([field, 'length'], 3);
    expectInvalid(await ask('limit=-1'), 'limit must be at least 1');
    expectInvalid(await ask('limit=0x10'), 'convert to int error');
    expectInvalid(await ask(`position=${'z'.repeat(2_000)}`), 'position must be');
    const { headers } = await ask('position=%00%ff..%2f');
    expect([null, 'INVALID_REQUEST']).toContain(headers.get('assent-code'));
  }
});

it('ever new paths, gids and hosts make no new series of metrics', async () => {
  const seriesAfter = async (names: readonly string[]) => {
    for (const name of names) {
      // Before the submit, so that the answer is always the same.
      await victim.ask(`/v1/transactions/${name}`);
      await Promise.all([
        victim.ask(`/${name}`),
        victim.submit(sagaOf('', { gid: name })),
        victim.submit(sagaOf(`http://${name}:0/`)),
      ]);
    }
    const { text } = await victim.ask('/metrics');
    expect(text).not.toContain('novel');
    return (
      text.match(/^(dtm|assent_api|assent_egress)_\S+/gm) ?? expect.fail('there are no metrics')
    );
  };
  await seriesAfter([]);
  const before = await seriesAfter(['novel']);
  expect(await seriesAfter(list(30, (at) => `novel${at}`))).toEqual(before);
});

it('prepared transactions that nobody ends wait on disk, and not in memory', async () => {
  for (let round = 0; round < 10; round += 1) {
    const prepare = (at: number) =>
      victim.ask('/api/dtmsvr/prepare', {
        gid: `idle-${round}-${at}`,
        trans_type: 'tcc',
        timeout_to_fail: 300,
      });
    for (const { status } of await Promise.all(list(40, prepare))) expect(status).toBe(200);
  }
  const { metric } = victim.node;
  await expect.poll(() => metric('assent_scheduler_memory_bytes')).toBe(0);
  await expect
    .poll(() => metric('assent_scheduler_due'))
    .toSatisfy((count: number) => count > 0 && count <= 100);
  expect(await victim.statusOf('idle-9-39')).toBe('prepared');
});
