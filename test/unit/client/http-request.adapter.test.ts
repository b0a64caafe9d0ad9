// When a request of a typed workflow leaves, read from a real socket.

import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { type ClientRequest, createServer, globalAgent } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { sendOverNetwork } from '../../../src/client/coordinator/http-request.ts';

async function echoingSender() {
  const server = createServer(({ url }, response) => response.end(url));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return async (path: string, signal?: AbortSignal) =>
    (await sendOverNetwork({ method: 'GET', url: origin + path, avoidsFetch: true, signal })).text;
}

it('the requests of a turn leave at its end, each in the context of its caller', async () => {
  const send = await echoingSender();
  const trace = new AsyncLocalStorage<string>();
  const started: string[] = [];
  const onStart = (message: unknown) =>
    started.push(`${(message as { request: ClientRequest }).request.path} ${trace.getStore()}`);
  subscribe('http.client.request.start', onStart);
  onTestFinished(() => void unsubscribe('http.client.request.start', onStart));
  const opened = vi.spyOn(globalAgent, 'getName');
  onTestFinished(() => opened.mockRestore());
  const responses = ['a', 'b'].map((name) => trace.run(name, () => send(`/${name}`)));
  await new Promise((resolve) => process.nextTick(resolve));
  expect(opened).not.toHaveBeenCalled();
  expect(await Promise.all(responses)).toEqual(['/a', '/b']);
  expect(started.toSorted()).toEqual(['/a a', '/b b']);
});

it('a request that is aborted before the end of its turn does not leave', async () => {
  const send = await echoingSender();
  const halted = new AbortController();
  const responses = [send('/a', halted.signal), send('/b')];
  halted.abort('halted');
  expect(await Promise.allSettled(responses)).toEqual([
    { status: 'rejected', reason: 'halted' },
    { status: 'fulfilled', value: '/b' },
  ]);
});

it("a request leaves although the application's test has fake timers", async () => {
  const send = await echoingSender();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  expect([await send('/a'), await send('/b')]).toEqual(['/a', '/b']);
});
