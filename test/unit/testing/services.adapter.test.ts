import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as realDelay } from 'node:timers/promises';
import express from 'express';
import Fastify from 'fastify';
import { expect, it, onTestFinished } from 'vitest';
import { type Service, startCluster } from '../../../src/testing/index.ts';

/** A service's work: it gets the query and the parsed body, and gives the response. */
type Work = (query: unknown, body: unknown) => Promise<object>;

function expressApp(work: Work) {
  return express()
    .use(express.json())
    .post('/pay', async ({ query, body }, response) => void response.json(await work(query, body)));
}

const SERVICES: Record<string, (work: Work) => Service | Promise<Service>> = {
  'an object with fetch': (work) => ({
    fetch: async (request: Request) => {
      const query = Object.fromEntries(new URL(request.url).searchParams);
      return Response.json(await work(query, await request.json()));
    },
  }),
  'a Fastify app': (work) => {
    const app = Fastify();
    void app.post('/pay', ({ query, body }) => work(query, body));
    return app;
  },
  'an Express app': expressApp,
  'an http.Server': (work) => createServer(expressApp(work)),
  'a loopback URL': async (work) => {
    const server = createServer(expressApp(work));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  },
};

it.each(Object.entries(SERVICES))('calls %s, and waits for its I/O', async (name, make) => {
  const cluster = await startCluster({ withoutReceipts: ['https://bank'] });
  onTestFinished(() => cluster.close());
  const seen: unknown[] = [];
  const made = make(async (query, body) => {
    seen.push(query, body);
    await realDelay(20);
    if (name !== 'a loopback URL') await cluster.sleep('1s');
    return { id: 7 };
  });
  cluster.serve('https://bank', made instanceof Promise ? await made : made);
  const step = { action: 'https://bank/pay', compensate: '', payload: { to: 'Zoë' } };
  await cluster.client.saga({ gid: 'g' }).add(step).submit();
  expect(await cluster.ended('g')).toMatchObject({ status: 'succeed' });
  expect(seen).toMatchObject([{ gid: 'g', op: 'action' }, { to: 'Zoë' }]);
  expect(cluster.calls).toMatchObject([{ status: 200, response: '{"id":7}' }]);
});

it('takes a handler that throws, or that drops the connection, for a failed call', async () => {
  const cluster = await startCluster({
    services: {
      'http://a': () => Promise.reject(new Error('oops')),
      'http://b': createServer((request) => request.socket.destroy()),
    },
  });
  onTestFinished(() => cluster.close());
  for (const action of ['http://a', 'http://b'])
    await cluster.client.msg().add({ action }).submit();
  await cluster.skip('30s');
  expect(cluster.calls.map(({ status, error }) => [status, String(error)])).toEqual(
    Array.from({ length: 2 }, () => [
      [500, 'Error: oops'],
      [500, 'Error: socket hang up'],
    ]).flat(),
  );
});
