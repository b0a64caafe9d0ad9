// Bodies and parameters that no honest client sends (docs/internals/protocol.md §12).

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { processorMs } from '../../../support/processor-time.ts';
import { saga, type TestApi, testApi } from '../fakes.ts';
import { accepted, refused } from './body-fixtures.ts';

const ROUTES = ['submit', 'abort', 'prepareWorkflow', 'registerBranch'] as const;

describe('abuse of bodies', () => {
  it('a body of one brace is refused as invalid JSON', async () => {
    expect(await refused('{')).toMatch(/^the body is not valid JSON/);
  });

  it('200 000 opening brackets are refused at once', async () => {
    const spentMs = await processorMs(async () => {
      expect(await refused('['.repeat(200_000))).toBe('the body has more than 64 levels');
      expect(await refused(`${'['.repeat(200_000)}${']'.repeat(200_000)}`)).toContain('levels');
    });
    expect(spentMs).toBeLessThan(2_000);
  });

  it('an object of a million keys is refused before it is built', async () => {
    const keys = Array.from({ length: 600_000 }, (_, i) => `"${i}":0`).join(',');
    expect(await refused(`{${keys}}`)).toBe('the body has more than 20000 values');
  });

  it('__proto__ and constructor change nothing', async () => {
    const body = `{"__proto__":{"isAdmin":true},"constructor":{"prototype":{"isAdmin":true}},${JSON.stringify(saga()).slice(1)}`;
    await accepted(body);
    expect(({} as { isAdmin?: boolean }).isAdmin).toBeUndefined();
    expect(
      await refused('{"gid":"a","trans_type":"saga","branch_headers":{"__proto__":"x"}}'),
    ).toBe('branch_headers must not set "__proto__"');
  });

  it('a gid that is too long, empty, or holds control characters is refused, and shown safely', async () => {
    for (const gid of ['x'.repeat(10_240), '', 'é'.repeat(129), ';\r\n']) {
      expect(await refused(saga({ gid }))).toMatch(/^gid must /);
    }
    for (const gid of ['a\u0000', '\u202etext', 'a\u001b[31m', '\u0085', '\u2028']) {
      const message = await refused(saga({ gid }));
      expect(message).toMatch(/^gid must not contain control characters/);
      expect(message).toMatch(/^[ -~]*$/);
    }
    // Nothing here is a file name or a header: dtm's clients may use these.
    for (const gid of ['../../etc', '%00', "a'--", '<img src=x>', '订单-1', '订'.repeat(128)]) {
      expect((await accepted(saga({ gid }))).gid).toBe(gid);
    }
  });

  it('trans_type is one of a closed set, without prototype look-up', async () => {
    for (const type of ['constructor', '__proto__', 'nope', '', 'SAGA', 'toString']) {
      expect(await refused(saga({ trans_type: type }))).toBe(
        `trans_type must be one of saga, tcc, xa, msg, workflow, got ${JSON.stringify(type)}`,
      );
    }
  });

  it('12.33: headers that cannot be sent are refused and named', async () => {
    for (const [name, value] of [
      ['Host', 'x/y'],
      ['host', 'a@b'],
      ['Host', 'a:65536'],
      ['Proxy-Authorization', 'x'],
      ['X', 'a\r\nY: b'],
      ['é', '1'],
      ['a b', '1'],
      ['', '1'],
    ] as const) {
      expect(await refused(saga({ branch_headers: { [name]: value } }))).toMatch(/^branch_headers/);
    }
    const many = Object.fromEntries(Array.from({ length: 65 }, (_, i) => [`h${i}`, '']));
    expect(await refused(saga({ branch_headers: many }))).toContain('at most 64');
    expect(await refused(saga({ branch_headers: { a: 'x'.repeat(9_000) } }))).toContain('8192');
    const input = await accepted(
      saga({ branch_headers: { 'x-tenant': '7', traceparent: 'junk' } }),
    );
    expect(input.options.branchHeaders).toEqual({ 'x-tenant': '7', traceparent: 'junk' });
  });

  it('12.45: drops the headers of the connection, and takes binary metadata', async () => {
    const headers = { Connection: 'close', 'Content-Length': '0', 'transfer-encoding': 'chunked' };
    const input = await accepted(saga({ branch_headers: { ...headers, a: '1' } }));
    expect(input.options.branchHeaders).toEqual({ a: '1' });
    const binary = { 'trace-bin': '订' };
    const grpc = await accepted(saga({ protocol: 'grpc', branch_headers: binary }));
    expect(grpc.options.branchHeaders).toEqual(binary);
  });

  it('fractions, texts and negative times are refused', async () => {
    const withOption = (name: string, value: string) =>
      JSON.stringify(saga()).replace('{', `{"${name}":${value},`);
    for (const name of ['timeout_to_fail', 'request_timeout', 'retry_interval', 'retry_limit']) {
      for (const value of ['1e400', '"5"', '1.5', 'true']) {
        expect(await refused(withOption(name, value))).toContain(`${name} must be an integer`);
      }
    }
    for (const name of ['timeout_to_fail', 'retry_interval']) {
      expect(await refused(withOption(name, '-1'))).toBe(
        `${name} must be an integer from 0, got -1`,
      );
    }
  });

  it('12.46: numbers that mean "never" are clamped', async () => {
    const tenYearsS = 315_360_000;
    const huge = {
      timeout_to_fail: 2 ** 63,
      request_timeout: 2 ** 31 - 1,
      retry_limit: 999_999_999,
      retry_interval: 999_999_999,
      retry_count: 1_000_001,
    };
    expect((await accepted(saga(huge))).options).toEqual({
      timeoutToFailS: tenYearsS,
      requestTimeoutS: tenYearsS,
      retryLimit: 1_000_000,
      retryIntervalS: tenYearsS,
      retryCount: 1_000_000,
    });
    expect((await accepted(saga({ request_timeout: -1, retry_limit: -1 }))).options).toEqual({
      requestTimeoutS: tenYearsS,
    });
  });

  it('names a byte order mark', async () => {
    expect(await refused(`\ufeff${JSON.stringify(saga())}`)).toContain('byte order mark');
  });

  it('10 000 steps are refused', async () => {
    const steps = Array.from({ length: 10_000 }, () => ({ action: '' }));
    expect(await refused(saga({ steps }), { 'api.jsonValuesMax': '100000' })).toBe(
      'steps must be at most 1000, got 10000',
    );
    expect(await refused(saga({ steps }))).toBe('the body has more than 20000 values');
  });

  it('payloads and texts have a bound together', async () => {
    const flags = { 'api.transactionBytesMax': '2000' };
    expect(await refused(saga({ payloads: ['x'.repeat(2_000)] }), flags)).toContain('2000 bytes');
    expect(await refused(saga({ custom_data: 'x'.repeat(2_000) }), flags)).toContain('2000 bytes');
  });

  it('a body that is not UTF-8 is refused', async () => {
    expect(await refused(Buffer.from([0x7b, 0x22, 0xff, 0x22, 0x7d]))).toBe(
      'the body is not valid UTF-8',
    );
  });

  it('no body makes the server fail, or passes on what was not checked', async () => {
    const api: TestApi = testApi();
    const value = fc.oneof(
      fc.jsonValue(),
      fc.constantFrom(
        '',
        'saga',
        'workflow',
        'xa',
        'http',
        'http://a/b',
        0,
        -1,
        1e300,
        null,
        [],
        {},
      ),
    );
    const keys = ['gid', 'GID', 'trans_type', 'steps', 'payloads', 'branch_headers', 'protocol'];
    keys.push('req_extra', 'branch_id', 'data', 'url', 'op', 'status');
    const body = fc.dictionary(fc.oneof(fc.constantFrom(...keys), fc.string()), value);
    await fc.assert(
      fc.asyncProperty(body, fc.constantFrom(...ROUTES), async (fields, name) => {
        const { status } = await api.post(name, fields);
        expect([200, 400, 500, 504]).toContain(status);
        for (const request of api.coordinator.requests.splice(0)) {
          const gid =
            'transaction' in request ? request.transaction.gid : 'gid' in request && request.gid;
          expect(gid).toMatch(/^[^\p{Cc}]{1,256}$/u);
        }
        expect(api.logger.records).toEqual([]);
      }),
      { numRuns: 300 },
    );
  });
});

describe('abuse of parameters', () => {
  it('limits are clamped or refused in words of dtm, positions bounded', async () => {
    const { coordinator, get } = testApi();
    expect((await get('/api/dtmsvr/all?limit=1000000')).status).toBe(200);
    expect(coordinator.filters.pop()?.limit).toBe(1_000);
    for (const limit of [-1, 0]) {
      expect(await get(`/api/dtmsvr/all?limit=${limit}`)).toMatchObject({
        status: 500,
        json: { message: `limit must be at least 1, is ${limit}` },
      });
    }
    for (const [query, shown] of [
      ['limit=0x10', '0x10'],
      ['limit=abc', 'abc'],
      ['createTimeStart=1e3', '1e3'],
    ] as const) {
      expect(await get(`/api/dtmsvr/all?${query}`)).toMatchObject({
        status: 500,
        json: { message: `convert to int error: ${shown}` },
      });
    }
    expect((await get(`/api/dtmsvr/all?position=${'x'.repeat(2_000)}`)).status).toBe(500);
    expect(coordinator.filters).toEqual([]);
  });

  it('a gid that cannot exist is simply unknown to query and all', async () => {
    const { get } = testApi();
    for (const gid of ['x'.repeat(10_240), '%00', '%E2%80%AE']) {
      expect((await get(`/api/dtmsvr/query?gid=${gid}`)).json.transaction).toBeNull();
      expect((await get(`/api/dtmsvr/all?gid=${gid}`)).json.transactions).toBeNull();
    }
  });

  it('of a parameter given twice the first counts', async () => {
    const { coordinator, get } = testApi();
    await get('/api/dtmsvr/all?limit=3&limit=4');
    expect(coordinator.filters.pop()?.limit).toBe(3);
  });
});
