// Services that answer as no honest one would.

import { createServer, type ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { served } from '../../../support/guarded-callers.ts';
import { fieldOf } from '../../../support/wording.ts';
import { sagaOf, Victim } from './lib/victim.ts';

const victim = new Victim();

/** The first call is answered by `badly`. The node must let go of it, and go on to succeed by a later call. */
async function expectRepeated(
  badly: (response: ServerResponse) => unknown,
  options = {},
): Promise<void> {
  let first: ServerResponse | undefined;
  const { url } = await served(
    createServer((_request, response) => {
      first ??= response;
      if (response === first) badly(response);
      else response.end();
    }),
  );
  const saga = sagaOf(url, { retry_interval: 1, ...options });
  const { text } = await victim.submit(saga);
  expect(fieldOf(text, 'detail')).toMatchSnapshot();
  await victim.ask('/api/dtmsvr/resetNextCronTime', saga);
  await expect.poll(() => first?.destroyed).toBe(true);
  await expect.poll(() => victim.statusOf(saga.gid)).toBe('succeed');
}

it('an answer without an end is cut off after 1 MiB, and the call is repeated', () => {
  const endless: Readable = new Readable({
    read: () => void endless.push(Buffer.alloc(65_536, 'x')),
  });
  return expectRepeated((response) => endless.pipe(response));
});

it('an answer that stops after its headers times out, and its connection is closed', () =>
  expectRepeated((response) => response.flushHeaders(), { request_timeout: 1 }));

it('the word FAILURE in data that a service echoes is a refusal, as it is for dtm', async () => {
  const { url } = await served(createServer((request, response) => request.pipe(response)));
  expect((await victim.submit(sagaOf(url, { payloads: ['{"name":"Ann"}'] }))).status).toBe(200);
  const saga = sagaOf(url, { payloads: ['{"name":"FAILURE"}'] });
  await victim.submit(saga);
  await expect.poll(() => victim.statusOf(saga.gid)).toBe('failed');
});

it('a compressed answer is not unpacked beyond the limit, and is no result', () => {
  const bomb = gzipSync(Buffer.alloc(16 * 1_024 * 1_024));
  return expectRepeated((response) => response.setHeader('content-encoding', 'gzip').end(bomb));
});

it('a traceparent that is garbage is passed on as it is', async () => {
  const seen = new Set<unknown>();
  const { url } = await served(
    createServer(({ headers }, response) => {
      seen.add(headers['traceparent']);
      response.end();
    }),
  );
  const traceparent = `ff-%n-${'z'.repeat(4_000)}--`;
  expect((await victim.submit(sagaOf(url, { branch_headers: { traceparent } }))).status).toBe(200);
  expect([...seen]).toEqual([traceparent]);
});
