// Bodies: what is read as dtm reads it, and what is refused (docs/internals/protocol.md §1.1, §1.3, §11.30, §12).

import { describe, expect, it } from 'vitest';
import { saga, testApi } from '../fakes.ts';
import { accepted, refused } from './body-fixtures.ts';

function texts(payloads: readonly Uint8Array[] | undefined): readonly string[] {
  return (payloads ?? []).map((payload) => Buffer.from(payload).toString());
}

describe('11.30: what a strict parser would refuse', () => {
  it('unknown keys are ignored, whatever their type', async () => {
    await accepted(
      saga({
        subType: 1,
        sub_branch_id: 7,
        barrier_id: 0,
        passthrough_headers: [],
        op: {},
        dtm: null,
      }),
    );
  });

  it('keys match in any case', async () => {
    const input = await accepted('{"GID":"a","Trans_Type":"saga","WAIT_RESULT":false}');
    expect([input.gid, input.type]).toEqual(['a', 'saga']);
  });

  it('of duplicate keys the last wins, in one spelling or in several', async () => {
    for (const [body, gid] of [
      ['{"gid":"a","trans_type":"saga","gid":"b"}', 'b'],
      ['{"gid":"a","GID":"b","trans_type":"saga"}', 'b'],
      ['{"GID":"b","gid":"a","trans_type":"saga"}', 'a'],
      ['{"gid":"a","GID":"b","trans_type":"saga","gid":"c"}', 'c'],
      [
        '{"x":{"gid":"n","y":["gid"]},"gid":"a","Gid":"b","trans_type":"saga","gi\\u0064":"d"}',
        'd',
      ],
    ] as const) {
      expect((await accepted(body)).gid).toBe(gid);
    }
  });

  it('null leaves every field at its zero value (C#, Python)', async () => {
    const input = await accepted({
      ...saga(),
      query_prepared: null,
      protocol: null,
      custom_data: null,
      rollback_reason: null,
      branch_headers: null,
      wait_result: null,
      timeout_to_fail: null,
      concurrent: null,
    });
    expect(input).toMatchObject({
      queryPrepared: undefined,
      protocol: undefined,
      customData: undefined,
      rollbackReason: undefined,
      options: {},
    });
  });

  it('zeros and empty texts are "not given" (Python, Go)', async () => {
    const zeros = { timeout_to_fail: 0, request_timeout: 0, retry_interval: 0, retry_limit: 0 };
    const input = await accepted(saga({ ...zeros, protocol: '', concurrent: false }));
    expect(input.options).toEqual({});
    expect(input.protocol).toBeUndefined();
  });

  it('12.35: branch_headers as an empty array is an empty map; a filled array is an error', async () => {
    expect((await accepted(saga({ branch_headers: [] }))).options).toEqual({});
    expect(await refused(saga({ branch_headers: ['a'] }))).toBe(
      'branch_headers must be an object of strings, got ["a"]',
    );
  });

  it('gid loses ; CR and LF', async () => {
    expect((await accepted(saga({ gid: 'a;b\r\nc' }))).gid).toBe('abc');
  });
});

describe('a payload that is not text (docs/internals/protocol.md §1.3)', () => {
  const sagaWith = (payload: object): object =>
    saga({ steps: [{ action: '' }], payloads: [payload] });

  it('comes in base64, and keeps its bytes', async () => {
    const { payloads = [] } = await accepted(sagaWith({ base64: 'CJYB' }));
    expect(payloads.map((payload) => [...payload])).toEqual([[0x08, 0x96, 0x01]]);
  });

  it.each(['CJY', 'CJ*YB', 'CJ-_'])('is refused as %s', async (base64) => {
    expect(await refused(sagaWith({ base64 }))).toContain('payloads[0].base64 must be base64');
  });

  it('has no other key', async () => {
    expect(await refused(sagaWith({ base64: 'CJYB', a: 1 }))).toContain('must be a string');
  });
});

describe('wrong types are errors that name field, value and what is allowed', () => {
  it.each([
    [saga({ gid: 1 }), 'gid must be a string, got 1'],
    [saga({ trans_type: ['saga'] }), 'trans_type must be a string, got ["saga"]'],
    [saga({ wait_result: 'yes' }), 'wait_result must be true or false, got "yes"'],
    [saga({ steps: {} }), 'steps must be an array, got {}'],
    [saga({ steps: ['a'] }), 'steps[0] must be an object of strings, got "a"'],
    [saga({ steps: [{ action: 1 }] }), 'steps[0].action must be a string, got 1'],
    [saga({ payloads: [{ a: 1 }] }), 'payloads[0] must be a string, got {"a":1}'],
    [saga({ custom_data: {} }), 'custom_data must be a string, got {}'],
    [[], 'the body must be a JSON object, got []'],
    ['"text"', 'the body must be a JSON object, got "text"'],
    ['null', 'gid must not be empty'],
    ['', 'unexpected end of JSON input'],
  ])('%j', async (body, message) => {
    expect(await refused(body)).toBe(message);
  });

  it.each(['abort', 'forceStop', 'resetNextCronTime', 'prepare'])(
    '%s refuses what is no JSON with 500 and a message',
    async (name) => {
      const { coordinator, post } = testApi();
      const reply = await post(name, '{');
      expect([reply.status, Object.keys(reply.json)]).toEqual([500, ['message']]);
      expect(coordinator.requests).toEqual([]);
    },
  );
});

describe('steps and payloads', () => {
  it('11.33: payloads come before steps[].data', async () => {
    const steps = [{ action: 'http://a/1', data: 'x' }, { action: 'http://a/2' }];
    expect(texts((await accepted(saga({ steps, payloads: ['p'] }))).payloads)).toEqual(['p', 'x']);
    const legacy = [{ action: 'http://a/1', data: '{"a":1}' }];
    expect(texts((await accepted(saga({ steps: legacy, payloads: null }))).payloads)).toEqual([
      '{"a":1}',
    ]);
  });

  it('12.13: a payload that JSON-RPC could never send is refused', async () => {
    const steps = [
      { action: 'http://a/x', compensate: '' },
      { action: 'http://a/rpc?method=Out', compensate: '' },
    ];
    const body = { steps, protocol: 'json-rpc' };
    for (const payload of ['', ' ', 'null', '{}', '{"a":1}', '[1]', '"text"', '7']) {
      const { post } = testApi();
      const reply = await post('submit', saga({ ...body, payloads: ['any', payload] }));
      expect([payload, reply.status]).toEqual([payload, 200]);
    }
    const { post, coordinator } = testApi();
    for (const payload of ['any', '{', '{"a":1}x']) {
      const reply = await post('submit', saga({ ...body, payloads: ['{}', payload] }));
      expect([reply.status, reply.json.message]).toEqual([
        500,
        expect.stringMatching(/^payloads\[1\] must be JSON to be sent by JSON-RPC/),
      ]);
    }
    expect(coordinator.requests).toEqual([]);
    // By HTTP any bytes may be sent.
    expect((await post('submit', saga({ steps, payloads: ['any', 'any'] }))).status).toBe(200);
  });

  it('12.13: fewer payloads than steps are refused', async () => {
    const steps = [{ action: '' }, { action: '' }];
    expect(await refused(saga({ steps, payloads: ['1'] }))).toBe(
      'payloads must have one entry per step (2), got 1',
    );
  });

  it('payloads without any steps are refused: nobody would be called', async () => {
    for (const trans_type of ['saga', 'msg']) {
      const misspelt = { trans_type, steps: undefined, step: [{ action: 'http://a' }] };
      expect(await refused(saga({ ...misspelt, payloads: ['1'] }))).toBe(
        'steps must not be empty, got 1 payloads for them',
      );
    }
  });

  it('payloads beyond the steps are dropped; a null one is empty', async () => {
    const input = await accepted(saga({ payloads: [null, 'beyond'] }));
    expect(texts(input.payloads)).toEqual(['']);
  });

  it('100 steps are kept in order; empty URLs are allowed', async () => {
    const steps = Array.from({ length: 100 }, (_, i) => ({ action: `http://a/${i}` }));
    const input = await accepted(saga({ steps, payloads: steps.map((_, i) => String(i)) }));
    expect(input.steps?.map(({ action }) => action)).toEqual(steps.map(({ action }) => action));
    expect(input.steps?.[0]?.compensate).toBe('');
  });

  it('payloads keep their bytes: escapes, astral characters, and U+FFFD for half of one', async () => {
    const input = await accepted(
      '{"gid":"a","trans_type":"saga","steps":[{"action":""},{"action":""},{"action":""}],"payloads":["{\\"a\\":\\"\\u00e9\\"}","\\ud83d\\ude00","\\ud800"]}',
    );
    expect(texts(input.payloads)).toEqual(['{"a":"é"}', '😀', '\ufffd']);
  });

  it('12.13: URLs that can never be called are refused', async () => {
    for (const action of ['localhost:8080/x', 'ftp://a/b', 'http://', 'http://a/\nb', '/path']) {
      expect(await refused(saga({ steps: [{ action }] }))).toMatch(/^steps\[0\]\.action must /);
    }
  });
});

describe('what only some types and protocols have', () => {
  it.each(['saga', 'tcc', 'xa', 'msg'])(
    '10.4, 10.6: a bare gid and type are enough: %s',
    async (type) => {
      expect(await accepted({ gid: 'a', trans_type: type })).toEqual({
        gid: 'a',
        type,
        steps: undefined,
        payloads: undefined,
        queryPrepared: undefined,
        protocol: undefined,
        customData: undefined,
        rollbackReason: undefined,
        options: {},
      });
    },
  );

  it('1.3: a message may name a topic, and nothing else may', async () => {
    const steps = [{ action: 'topic://orders' }];
    const msg = { gid: 'm', trans_type: 'msg', steps, payloads: ['1'] };
    expect((await accepted(msg)).steps).toEqual([{ action: 'topic://orders', compensate: '' }]);
    expect(await refused({ ...msg, steps: [{ action: 'topic://' }] })).toMatch(/^steps\[0\]/);
    expect(await refused({ ...msg, trans_type: 'saga' })).toMatch(/^steps\[0\]\.action must/);
  });

  it('12.13: query_prepared must be callable where it is called', async () => {
    const msg = { gid: 'm', trans_type: 'msg', query_prepared: 'nowhere' };
    expect(await refused(msg)).toMatch(
      /^query_prepared must be empty or an http.*needs "protocol": "grpc"/,
    );
    expect(await refused({ ...msg, protocol: 'grpc' })).toMatch(
      /^query_prepared must be empty, an/,
    );
    const grpc = { ...msg, protocol: 'grpc', query_prepared: 'ap:58081/busi.Busi/QueryPrepared' };
    expect((await accepted(grpc)).queryPrepared).toBe(grpc.query_prepared);
    expect((await accepted({ ...msg, trans_type: 'saga' })).queryPrepared).toBe('nowhere');
  });

  it('4.1: with grpc and json-rpc a URL without a scheme is gRPC; http URLs mix', async () => {
    const steps = [
      { action: 'a:58081/busi.Busi/TransIn', compensate: 'http://a/undo' },
      { action: 'http://a/api/json-rpc?method=TransIn' },
    ];
    for (const protocol of ['grpc', 'json-rpc']) {
      await accepted(saga({ steps, payloads: ['1', '2'], protocol }));
    }
    for (const action of ['noslash', '/busi.Busi/TransIn', 'dns://a/b', 'a b/c', 'a:1/']) {
      expect(await refused(saga({ steps: [{ action }], protocol: 'grpc' }))).toMatch(
        /^steps\[0\]\.action must be empty, an http/,
      );
    }
  });

  it('12.33: what travels as gRPC metadata is printable ASCII, or refused', async () => {
    const grpc = { protocol: 'grpc' };
    // The last one is what a column of type CHAR(10) gives.
    for (const gid of ['订单-1', ' order-1', 'order-1   ']) {
      const message = /^gid must be printable ASCII without blanks at its ends/;
      expect(await refused(saga({ ...grpc, gid }))).toMatch(message);
      const steps = [{ action: 'a:1/busi.Busi/TransIn' }];
      expect(await refused(saga({ protocol: 'json-rpc', gid, steps }))).toMatch(message);
      await accepted(saga({ protocol: 'json-rpc', gid }));
      await accepted(saga({ gid }));
    }
    expect(await refused(saga({ ...grpc, branch_headers: { a: 'x ' } }))).toMatch(
      /^branch_headers/,
    );
    for (const headers of [{ a: 'é' }, { 'grpc-timeout': '1S' }, { 'a!': 'x' }]) {
      expect(await refused(saga({ ...grpc, branch_headers: headers }))).toMatch(/^branch_headers/);
      if (!('a' in headers)) await accepted(saga({ branch_headers: headers }));
    }
    await accepted(saga({ ...grpc, branch_headers: { 'X-Tenant': '7 a' } }));
  });

  it('1.3: req_extra is a map of texts or null, and counts in the bound of all texts', async () => {
    expect(await refused(saga({ req_extra: { status: 1 } }))).toBe(
      'req_extra.status must be a string, got 1',
    );
    const extra = { status: 'succeed', result: 'x'.repeat(2_001) };
    const body = { gid: 'w', trans_type: 'workflow', req_extra: extra };
    expect(await refused(body, { 'api.transactionBytesMax': '2000' })).toContain('2000 bytes');
    expect((await accepted(body)).workflowEnd).toMatchObject({ status: 'succeed' });
    expect((await accepted(saga({ req_extra: [] }))).workflowEnd).toBeUndefined();
  });
});
