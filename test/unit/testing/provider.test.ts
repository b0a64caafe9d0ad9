import { describe, expect, it, onTestFinished } from 'vitest';
import { type ProviderOptions, startCluster } from '../../../src/testing/index.ts';

async function started(more: Partial<ProviderOptions> = {}) {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  let count = 0;
  const provider = cluster.provider('https://pay.test/v1', {
    routes: {
      'POST /charges': async ({ body }) => {
        count += 1;
        if (body['isSlow'] === true) await cluster.sleep('2d');
        if (body['throws'] === true) throw new RangeError('oops');
        return body['isDeclined'] === true ? new Response('no', { status: 402 }) : { count };
      },
      'PUT /charges/{id}/notes/{note}': ({ params, query, body, key }) => ({
        params,
        query,
        body,
        key,
      }),
      'DELETE /charges/{id}': () => new Response(null, { status: 204 }),
      'GET /count': () => ({ count }),
    },
    ...more,
  });
  const send = async (
    route: string,
    body?: object | string,
    headers: Record<string, string> = {},
  ) => {
    const [method = '', path] = route.split(' ');
    const response = await provider.fetch(`https://pay.test/v1${path}`, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      body: typeof body === 'object' ? JSON.stringify(body) : (body ?? null),
    });
    return `${response.status} ${await response.text()}`;
  };
  const charge = (key: string, body = {}) =>
    send('POST /charges', body, { 'Idempotency-Key': key });
  return { cluster, provider, send, charge, count: () => count };
}

describe('a key', () => {
  it('gives the stored response until it expires', async () => {
    const { cluster, charge } = await started();
    expect(await charge('a')).toBe('200 {"count":1}');
    expect(await charge('b')).toBe('200 {"count":2}');
    await cluster.skip('23.9h');
    expect(await charge('a')).toBe('200 {"count":1}');
    await cluster.skip('0.1h');
    expect(await charge('a')).toBe('200 {"count":3}');
  });

  it('is in use while its first request runs, however long that takes', async () => {
    const { cluster, provider, charge, count } = await started();
    const first = charge('a', { isSlow: true });
    await cluster.skip('25h');
    expect(await charge('a', { isSlow: true })).toMatch(/^409 .*key_in_use/);
    expect(provider.lookup('a').status).toBe(409);
    expect(await cluster.run(first)).toBe('200 {"count":1}');
    expect(count()).toBe(1);
    expect(await provider.lookup('a').json()).toEqual({ count: 1 });
    expect(provider.lookup('b').status).toBe(404);
  });

  it('belongs to one request, unless the provider does not compare them', async () => {
    const strict = await started();
    await strict.charge('a');
    expect(await strict.charge('a', { amount: 1 })).toMatch(/^422 .*key_reused/);
    expect(await strict.send('DELETE /charges/1', {}, { 'idempotency-key': 'a' })).toMatch(/^422/);
    const lax = await started({ comparesRequests: false });
    await lax.charge('a');
    expect(await lax.charge('a', { amount: 1 })).toBe('200 {"count":1}');
  });

  it.each([
    [true, { isDeclined: true }, 402, 1],
    [true, { throws: true }, 500, 1],
    [false, { isDeclined: true }, 402, 2],
    [false, { throws: true }, 500, 2],
  ])(
    'with storesErrors %s and %j gives %i after %i runs',
    async (storesErrors, body, status, runs) => {
      const { provider, charge, count } = await started({ storesErrors });
      await charge('a', body);
      await charge('a', body);
      expect(provider.calls.map((call) => call.status)).toEqual([status, status]);
      expect(count()).toBe(runs);
    },
  );

  it('counts only in its header, and not for GET', async () => {
    const { send, charge, count } = await started({ header: 'PayPal-Request-Id' });
    const headers = { 'paypal-request-id': 'a' };
    expect(await send('GET /count', undefined, headers)).toBe('200 {"count":0}');
    await send('POST /charges', {}, headers);
    await send('POST /charges', {}, headers);
    await charge('a');
    await charge('a');
    expect(count()).toBe(3);
  });

  it('stays unused after a request that is rejected', async () => {
    const authorize = (headers: Headers) => headers.get('authorization') !== 'old';
    const { send, charge } = await started({ authorize });
    const headers = { 'idempotency-key': 'a' };
    expect(await send('POST /charges', {}, { ...headers, authorization: 'old' })).toMatch(/^401/);
    expect(await send('POST /charges', '{', headers)).toMatch(/^400 .*JSON/);
    expect(await send('POST /charge', {}, headers)).toMatch(/^404 .*no route for POST .charge/);
    expect(await send('DELETE /charges/%', {}, headers)).toMatch(/^400/);
    expect(await charge('a'.repeat(256))).toMatch(/^400 .*255/);
    expect(await charge('a')).toBe('200 {"count":1}');
  });
});

it('gives a route its parameters, query and form', async () => {
  const { provider, send } = await started();
  const response = await provider.fetch('https://pay.test/v1/charges/a%2Fb/notes/7?expand=all', {
    method: 'PUT',
    headers: { 'Idempotency-Key': 'k' },
    body: new URLSearchParams({ amount: '5', 'card[number]': '4 2', 'tags[0]': 'é' }),
  });
  expect(await response.json()).toEqual({
    params: { id: 'a/b', note: '7' },
    query: { expand: 'all' },
    body: { amount: '5', card: { number: '4 2' }, tags: ['é'] },
    key: 'k',
  });
  expect(provider.calls).toMatchObject([{ method: 'PUT', headers: { 'idempotency-key': 'k' } }]);
  expect(await send('DELETE /charges/1')).toBe('204 ');
});

it('names what is wrong with its options', async () => {
  const { cluster, provider } = await started();
  const routes = { 'POST /a': () => ({}) };
  const wrong: [object, string][] = [
    [{}, 'needs routes'],
    [{ routes: { '/a': () => ({}) } }, "got '/a'"],
    [{ routes: { 'POST /a': {} } }, 'must be a function'],
    [{ routes, lifetime: '1d' }, 'unknown option "lifetime"'],
    [{ routes, keyLifetime: 0 }, 'keyLifetime'],
    [{ routes, keyLifetime: 'a day' }, 'keyLifetime'],
    [{ routes, header: 'a b' }, 'Header name'],
    [{ routes, declineStatus: 200 }, 'declineStatus'],
    [{ routes, declineBody: 'no' }, 'declineBody'],
    [{ routes, storesErrors: 'no' }, 'storesErrors'],
    [{ routes, authorize: 'secret' }, 'authorize'],
  ];
  for (const [options, words] of wrong)
    expect(() => cluster.provider('http://a', options as never)).toThrow(words);
  expect(() => cluster.provider('pay', { routes })).toThrow('needs an HTTP URL');
  await expect(provider.fetch('http://other.test/')).rejects.toMatchObject({
    cause: { code: 'ECONNREFUSED' },
  });
});

it('gives a route every field of a form, or rejects the form', async () => {
  const { send } = await started();
  const put = (form: string) =>
    send('PUT /charges/1/notes/2', form, { 'content-type': 'application/x-www-form-urlencoded' });
  expect(await put('metadata[constructor]=a')).toContain('"metadata":{"constructor":"a"}');
  expect(await put(`${'a=1&'.repeat(10_000)}amount=5`)).toMatch(/^400 .*limit exceeded/);
  expect(await put(`a${'[b]'.repeat(33)}=1`)).toMatch(/^400 .*depth/);
});
