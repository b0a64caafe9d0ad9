// Which request bodies a cluster accepts, and what it answers to the others. Numbers are those of
// docs/internals/protocol.md.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import { freshGid, JSON_TYPE, NO_CALLS, type Reply, SUCCESS_TEXT, saga } from '../lib/client.ts';
import { expectReply } from '../lib/expected-replies.ts';
import { threeNodes } from '../lib/fixture.ts';

const on = threeNodes();

/** dtm's plain error: 500, one key, no dtm_result; returns the message. */
function expectError(reply: Reply): string {
  expect([reply.status, reply.type]).toEqual([500, JSON_TYPE]);
  expect(Object.keys(reply.json)).toEqual(['message']);
  return String(reply.json['message']);
}

describe('bodies', () => {
  const valid = () => saga(freshGid(), [NO_CALLS]);

  it('1.1: what is no JSON object is a clear 500 and leaves nothing behind', async () => {
    const gid = freshGid();
    for (const body of [
      '',
      '{',
      'nonsense',
      `{"gid":"${gid}","trans_type":"saga"`,
      `{"gid":"${gid}","trans_type":"saga"} trailing`,
      `{"gid":"${gid}",}`,
      '[]',
      '"text"',
      '7',
      'null',
    ]) {
      for (const route of ['prepare', 'submit', 'abort', 'forceStop', 'resetNextCronTime']) {
        expect(expectError(await on.client.post(route, body)), body).not.toBe('');
      }
    }
    expect((await on.client.query(gid)).transaction).toBeNull();
  });

  it('1.1: a wrong type names the field, and leaves nothing behind', async () => {
    const wrong: readonly (readonly [string, unknown])[] = [
      ['gid', 1],
      ['trans_type', ['saga']],
      ['steps', {}],
      ['steps', ['x']],
      ['steps', [{ action: 1 }]],
      ['payloads', '{}'],
      ['payloads', [{}]],
      ['custom_data', {}],
      ['wait_result', 'true'],
      ['timeout_to_fail', 1.5],
      ['timeout_to_fail', '3'],
      ['retry_interval', true],
      ['retry_interval', -1],
      ['branch_headers', ['x']],
      ['branch_headers', { a: 1 }],
      ['protocol', 'carrier-pigeon'],
      ['concurrent', 1],
      ['retry_limit', 'many'],
    ];
    for (const [field, value] of wrong) {
      const body = { ...valid(), [field]: value };
      const message = expectError(await on.client.post('submit', body));
      expect(message, message).toContain(field);
      if (field !== 'gid') expect((await on.client.query(body.gid)).transaction).toBeNull();
    }
  });

  it('12.13: what can never finish is refused, and leaves nothing behind', async () => {
    const two = [NO_CALLS, NO_CALLS];
    const orders = (text: string) => ({ custom_data: `{"concurrent":true,"orders":${text}}` });
    const wrong: readonly (readonly [string, object, RegExp])[] = [
      ['an unknown type', { trans_type: 'sagas' }, /trans_type/],
      ['no type', { trans_type: '' }, /trans_type/],
      ['short payloads', { payloads: ['{}'] }, /payloads/],
      ['no payloads', { payloads: [] }, /payloads/],
      ['orders outside', orders('{"1":[7]}'), /orders/],
      ['orders of an unknown step', orders('{"9":[0]}'), /orders/],
      ['cyclic orders', orders('{"0":[1],"1":[0]}'), /orders/],
      ['orders of a step after itself', orders('{"1":[1]}'), /orders/],
      ['bad orders', orders('"x"'), /orders/],
      ['custom_data that is no JSON', { custom_data: '{' }, /custom_data/],
      ['a URL that is none', { steps: [NO_CALLS, { action: 'nowhere' }] }, /steps\[1\]\.action/],
      ['a header that is none', { branch_headers: { 'a b': 'x' } }, /branch_headers/],
      ['a header with a line end', { branch_headers: { a: 'x\r\ny: z' } }, /branch_headers/],
    ];
    for (const [what, fields, pattern] of wrong) {
      for (const route of ['prepare', 'submit']) {
        const body = { ...saga(freshGid(), two), ...fields };
        expect(expectError(await on.client.post(route, body)), what).toMatch(pattern);
        expect((await on.client.query(body.gid)).transaction, what).toBeNull();
      }
    }
    for (const gid of ['', ';\n', null, 'a\u0000b', 'x'.repeat(300)]) {
      expect(expectError(await on.client.post('submit', { ...valid(), gid }))).toContain('gid');
    }
  });

  it('11.30: of duplicate keys the last wins, also in different spellings', async () => {
    const gid = freshGid();
    const steps = '"steps":[{"action":"","compensate":""}],"payloads":["{}"]';
    const body =
      `{"subType":"OperatorParam","gid":"${freshGid()}","GID":"x","trans_type":"tcc",${steps},` +
      `"TRANS_TYPE":"saga","Gid":"y","gid":"${gid}","subType":null}`;
    expectReply(await on.client.post('submit', body), 200, SUCCESS_TEXT);
    await on.client.ended(gid, 'succeed');
  });

  it('11.30: keys match in any case', async () => {
    const gid = freshGid();
    const body = `{"GID":"${gid}","Trans_Type":"saga","STEPS":[{"action":"","compensate":""}],"Payloads":["{}"],"WAIT_RESULT":true}`;
    expectReply(await on.client.post('submit', body), 200, SUCCESS_TEXT);
    expect((await on.client.transaction(gid)).status).toBe('succeed');
  });

  it('11.30: null leaves every field as it is when absent (C#, Python)', async () => {
    const body = {
      ...valid(),
      custom_data: null,
      query_prepared: null,
      protocol: null,
      rollback_reason: null,
      branch_headers: null,
      wait_result: null,
      timeout_to_fail: null,
      request_timeout: null,
      retry_interval: null,
      retry_limit: null,
      retry_count: null,
      concurrent: null,
      passthrough_headers: null,
    };
    expectReply(await on.client.post('submit', body), 200, SUCCESS_TEXT);
    const transaction = await on.client.ended(body.gid, 'succeed');
    expect(transaction['protocol']).toBe('http');
    expect(transaction['concurrent']).toBe(false);
  });

  it('11.30: unknown keys of any type are ignored (PHP, Java)', async () => {
    const body = {
      ...valid(),
      branch_id: '',
      sub_branch_id: 0,
      barrier_id: 0,
      op: 'action',
      dtm: 'http://x',
      phase2_url: '',
      bin_payloads: [1, { a: null }],
      passthrough_headers: [],
      req_extra: {},
      status: 'succeed',
      id: 9_999_999_999,
    };
    expectReply(await on.client.post('prepare', body), 200, SUCCESS_TEXT);
    expect(await on.client.transaction(body.gid)).toMatchObject({ id: 0, status: 'prepared' });
  });

  it('12.35: empty branch_headers and orders may be arrays (PHP)', async () => {
    const body = {
      ...saga(freshGid(), [NO_CALLS, NO_CALLS]),
      branch_headers: [],
      custom_data: '{"concurrent":true,"orders":[]}',
    };
    expectReply(await on.client.post('submit', body), 200, SUCCESS_TEXT);
    await on.client.ended(body.gid, 'succeed');
    const ordered = { ...body, gid: freshGid(), custom_data: '{"orders":[[],[0]]}' };
    expectReply(await on.client.post('submit', ordered), 200, SUCCESS_TEXT);
    await on.client.ended(ordered.gid, 'succeed');
  });

  it('11.6: the words of a business failure in a bad request do not come back as such', async () => {
    const body = { ...valid(), trans_type: 'FAILURE ONGOING' };
    expectError(await on.client.post('submit', body));
  });

  // The connection is closed with the answer, so nothing of the body is sent here.
  it('P8: a body over the bound is 413', async () => {
    for (const { url } of on.cluster.nodes) {
      const sending = request(`${url}/api/dtmsvr/submit`, { method: 'POST' });
      sending.on('error', () => undefined);
      sending.setHeader('content-length', 9 * 1024 * 1024);
      sending.flushHeaders();
      const [reply] = (await once(sending, 'response')) as [IncomingMessage];
      const body = JSON.parse(await text(reply)) as Readonly<Record<string, unknown>>;
      expect([reply.statusCode, body['code']]).toEqual([413, 'BODY_TOO_LARGE']);
      sending.destroy();
    }
  });
});
