// Branch handlers and callbacks in real frameworks, whatever their body parsers have done.

import fastify from 'fastify';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { z } from 'zod';
import { httpAnswerOf } from '../../../src/client/branches/branch-response.ts';
import {
  branchHandler,
  type CallbackServer,
  createRouter,
  FailureError,
  OngoingError,
  UsageError,
} from '../../../src/client/index.ts';
import { EXPRESS_VERSIONS, listen, MOUNTS, PREFIX } from '../../support/frameworks.ts';

const QUERY = '?gid=g%3F1&trans_type=saga&branch_id=01&op=action';
const JSON_TYPE = { 'content-type': 'application/json' };
const NOT_UTF8 = Uint8Array.of(0xff, 0, 0xfe);

const echo = branchHandler(({ gid }, payload) => ({ gid, payload }));
const charge = branchHandler(z.object({ cents: z.coerce.number().min(1) }), (_branch, payload) => {
  expectTypeOf(payload).toEqualTypeOf<{ cents: number }>();
  if (payload.cents === 409) throw new FailureError('ONGOING dispute');
  if (payload.cents === 425) throw new OngoingError();
  if (payload.cents === 500) throw new Error('disk FAILURE');
  return payload;
});

async function send(url: string, body?: string | Uint8Array, headers: object = JSON_TYPE) {
  // Bytes get no content type from fetch.
  const init = body === undefined ? {} : { method: 'POST', body: Buffer.from(body) };
  const response = await fetch(url + QUERY, { ...init, headers: { ...headers } });
  return [response.status, await response.text()] as const;
}

const echoed = (payload: unknown) => [200, JSON.stringify({ gid: 'g?1', payload })];
const saying = (status: number, text: string) => [status, expect.stringContaining(text) as unknown];

describe.each(MOUNTS)('%s', (_name, mount) => {
  it('hands over every JSON payload', async () => {
    const url = `${await listen(await mount({ '/echo': echo }))}${PREFIX}/echo`;
    for (const payload of [{ item: 'bücher' }, [1], {}, null, 0, 'text', '"quoted"', '']) {
      expect(await send(url, JSON.stringify(payload))).toEqual(echoed(payload));
    }
    expect(await send(url, '\uFEFF{"a":1}\r\n')).toEqual(echoed({ a: 1 }));
    expect(await send(url, '{"a":1}', {})).toEqual(echoed({ a: 1 }));
    expect(await send(url, '{"a":1}', { 'content-type': 'text/plain' })).toEqual(echoed({ a: 1 }));
    expect(await send(url, '')).toEqual(echoed(undefined));
    expect(await send(url, '', {})).toEqual(echoed(undefined));
    expect(await send(url)).toEqual(echoed(undefined));
  });

  it('validates, and responds with the outcome', async () => {
    const errors: unknown[] = [];
    const listener = await mount({ '/charge': charge }, { onError: (error) => errors.push(error) });
    const url = `${await listen(listener)}${PREFIX}/charge`;
    expect(await send(url, '{"cents":"5","other":1}')).toEqual([200, '{"cents":5}']);
    expect(await send(url, '{"cents":0}')).toEqual(saying(400, 'invalid payload: cents: '));
    expect(await send(url, '{"cents":409}')).toEqual(saying(409, '"ongoing dispute"'));
    expect(await send(url, '{"cents":425}')).toEqual(saying(425, 'ONGOING'));
    expect(await send(url, '{"cents":500}')).toEqual([500, '{"message":"disk failure"}']);
    expect(errors).toEqual([new Error('disk FAILURE')]);
  });

  it('sends a result with FAILURE and ONGOING in it so that it reads as a success', async () => {
    const url = `${await listen(await mount({ '/echo': echo }))}${PREFIX}/echo`;
    const payload = { dtm_result: 'FAILURE', ONGOING: '\\FAILURE' };
    const [status, text] = await send(url, JSON.stringify(payload));
    expect([status, JSON.parse(text)]).toEqual([200, { gid: 'g?1', payload }]);
    expect(text).not.toMatch(/FAILURE|ONGOING/);
  });

  it('says what is wrong with a body, and runs nothing', async () => {
    let runs = 0;
    const count = branchHandler(() => (runs += 1));
    const origin = await listen(await mount({ '/': count }, { bodyBytesMax: 20 }));
    const url = origin + PREFIX;
    expect(await send(url, 'card FAILURE')).toEqual([400, '{"message":"the payload is not JSON"}']);
    expect(await send(url, NOT_UTF8)).toEqual(saying(400, 'the payload is not'));
    expect(await send(url, `["${'x'.repeat(17)}"]`)).toEqual(saying(413, 'bodyBytesMax is 20'));
    expect(await send(url, `["${'x'.repeat(2_000_000)}"]`)).toEqual(saying(413, 'bytes'));
    for (const method of ['HEAD', 'PUT']) {
      expect((await fetch(url + QUERY, { method })).status).toBe(404);
    }
    for (const path of [`${PREFIX}/other`, `${PREFIX}x`, `${PREFIX}/constructor`, '/']) {
      expect((await send(origin + path, '{}'))[0]).toBe(404);
    }
    expect((await fetch(url, { method: 'POST' })).status).toBe(500);
    expect(runs).toBe(0);
    expect(await send(url, `["${'x'.repeat(16)}"]`)).toEqual([200, '1']);
  });

  it('serves every callback, with the exact bytes or with none', async () => {
    const bodies: unknown[] = [];
    const worker: CallbackServer = {
      serveCallback: async (_query, body) => {
        bodies.push(body);
        return httpAnswerOf();
      },
    };
    const listener = await mount({ '/callback': worker }, { bodyBytesMax: 1_000 });
    const url = `${await listen(listener)}${PREFIX}/callback`;
    for (const body of ['{ "a": 1.0 }', '', 'null', 'text', NOT_UTF8, '1'.repeat(200_000)]) {
      expect((await send(url, body))[0]).toBe(200);
      expect([[Buffer.from(body).toString('hex')], [undefined]]).toContainEqual(
        bodies.splice(0).map((bytes) => bytes && Buffer.from(bytes as Uint8Array).toString('hex')),
      );
    }
  });
});

describe.each(EXPRESS_VERSIONS)('%s', (_version, express) => {
  it('lets no request skip authentication by making the parser fail', async () => {
    let runs = 0;
    const inner = express().use(express.json());
    inner.use('/b', (request, response, next) => {
      if (request.headers.authorization === 'yes') next();
      else response.status(401).end();
    });
    inner.use(
      '/b',
      createRouter({ '/c': branchHandler(() => (runs += 1)) }, { signature: false }).express,
    );
    const app = express().use('/a', inner);
    const url = `${await listen((request, response) => void app(request, response))}/a/b/c`;
    expect(await send(url, 'null')).toEqual([401, '']);
    expect(await send(url, 'null', { ...JSON_TYPE, authorization: 'yes' })).toEqual([200, '1']);
  });

  it("serves no request that the parser's verify has rejected", async () => {
    const verify = () => {
      throw new Error('wrong signature');
    };
    const app = express().set('env', 'test').use(express.json({ verify }));
    app.use(createRouter({ '/echo': echo }, { signature: false }).express);
    const origin = await listen((request, response) => void app(request, response));
    expect((await send(`${origin}/echo`, '{}'))[0]).toBe(403);
  });

  it("leaves the application's other routes and errors alone", async () => {
    const app = express().set('env', 'test').use(express.json());
    app.use('/broken', (_request, _response, next) => next(new Error('no database')));
    app.use(createRouter({ '/broken': echo }, { signature: false }).express);
    app.post('/orders', (request, response) => void response.json(request.body));
    const origin = await listen((request, response) => void app(request, response));
    expect(await send(`${origin}/orders`, '{"a":1}')).toEqual([200, '{"a":1}']);
    expect((await send(`${origin}/orders`, 'null'))[0]).toBe(400);
    expect(await send(`${origin}/broken`, '{}')).toEqual(saying(500, 'no database'));
  });

  it('says so if other middleware has consumed the body', async () => {
    const app = express().use((request, _response, next) => void request.resume().on('end', next));
    app.use(createRouter({ '/echo': echo }, { signature: false }).express);
    const origin = await listen((request, response) => void app(request, response));
    expect(await send(`${origin}/echo`, '{}')).toEqual(saying(500, 'has consumed the body'));
  });
});

it("Fastify keeps its parsers for the application's routes, applies its hooks, and logs errors", async () => {
  const lines: string[] = [];
  const app = fastify({
    logger: { level: 'error', stream: { write: (line) => lines.push(line) } },
  });
  app.addHook('onRequest', async (request, reply) => {
    if (request.headers.authorization === undefined) await reply.code(401).send();
  });
  await app.register(createRouter({ '/charge': charge }, { signature: false }).fastify);
  app.post('/orders', async (request) => request.body);
  const post = (url: string, headers = { authorization: 'yes' } as Record<string, string>) =>
    app.inject({ method: 'POST', url, headers, payload: { cents: 500 } });
  expect((await post('/orders')).json()).toEqual({ cents: 500 });
  expect((await post(`/charge${QUERY}`, {})).statusCode).toBe(401);
  expect((await post(`/charge${QUERY}`)).statusCode).toBe(500);
  expect(lines).toEqual([expect.stringContaining('disk FAILURE')]);
});

it('a Fetch handler says so if the body was read before', async () => {
  const request = new Request(`http://app/echo${QUERY}`, { method: 'POST', body: '{}' });
  await request.json();
  const response = await createRouter({ '/echo': echo }, { signature: false }).fetch(request);
  expect([response.status, await response.text()]).toEqual(saying(500, 'has consumed the body'));
});

it.each<readonly [string, () => unknown]>([
  ['a route must be a path', () => createRouter({ echo }, { signature: false }).fetch],
  ['a route must be a path', () => createRouter({ '/:id': echo }, { signature: false }).fastify],
  [
    'the route /a must be a branchHandler',
    () => createRouter({ '/a': (() => 1) as never }, { signature: false }).express,
  ],
  [
    'the route /a/ is given twice',
    () => createRouter({ '/a': echo, '/a/': echo }, { signature: false }).fetch,
  ],
  [
    'unknown field "path"',
    () => createRouter({}, { signature: false, path: '/a' } as never).fastify,
  ],
  ['prefix must be a path', () => createRouter({}, { signature: false, prefix: 'api' }).fetch],
  [
    'bodyBytesMax must be a positive',
    () => createRouter({}, { signature: false, bodyBytesMax: '1mb' as never }).fetch,
  ],
  ['takes a Standard Schema', () => branchHandler({} as never, () => 1)],
  ['takes a Standard Schema', () => branchHandler(z.string() as never)],
])('misuse: %s', (message, misuse) => {
  expect(misuse).toThrow(UsageError);
  expect(misuse).toThrow(message);
});
