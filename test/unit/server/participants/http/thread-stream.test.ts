// What a call makes of the messages of a TLS thread, when they all arrive at once.

import type { Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { NOT_SENT } from '../../../../../src/engine/targets/index.ts';
import { FairScheduler } from '../../../../../src/server/participants/fair-scheduler.ts';
import { Http1Connection } from '../../../../../src/server/participants/http/http1-connection.ts';
import { ThreadStream } from '../../../../../src/server/participants/http/thread-stream.ts';
import { PacedReading } from '../../../../../src/server/participants/paced-reading.ts';
import type { ConnectionMessage, SocketThread } from '../../../../../src/server/threads/index.ts';
import { realClock } from '../../../../support/scheduler-clock.ts';
import { until } from '../../../../support/scheduler-http.ts';
import { Call } from './pool-fixture.ts';

const ignore = (): void => undefined;
const THREAD = { send: ignore, policyVersion: 0 } as unknown as SocketThread;
const SENT = { id: 1, requestsSent: 1 };
const ENDED = { kind: 'ended', ...SENT } as const;
const CLOSED = { kind: 'closed', ...SENT, error: undefined } as const;
const RESET = { ...CLOSED, error: { message: 'read ECONNRESET', code: 'ECONNRESET' } };
const BODY = 'x'.repeat(50_000);
const WITH_LENGTH = `HTTP/1.1 200 OK\r\nContent-Length: ${BODY.length}\r\n\r\n${BODY}`;
const WITHOUT_LENGTH = `HTTP/1.1 200 OK\r\n\r\n${BODY}`;

async function callWith(response: string, after: readonly ConnectionMessage[]): Promise<Call> {
  const stream = new ThreadStream(1, THREAD, false);
  const socket = stream as unknown as Socket;
  const origin = 'https://bank';
  new PacedReading(realClock).pace(socket, origin);
  const connection = new Http1Connection({
    scheduler: new FairScheduler(realClock),
    origin,
    dial: (connected) => socket.once('connect', connected),
    requestOf: ({ method, path }) => ({ method, path }),
    freed: ignore,
    returned: ignore,
    onDuplicateResponse: ignore,
    closedByService: ignore,
    closed: ignore,
  });
  onTestFinished(() => connection.close(new Error('the test is over')));
  const call = new Call();
  connection.send(call);
  stream.onMessage({ kind: 'opened', id: 1 });
  await until(() => call.events.includes('start'));
  stream.onMessage({ kind: 'read', ...SENT, bytes: Buffer.from(response) });
  for (const message of after) stream.onMessage(message);
  await until(() => call.isOver);
  return call;
}

it.each([
  ['with a length, before a reset', WITH_LENGTH, [RESET]],
  ['with a length, before an end and a reset', WITH_LENGTH, [ENDED, RESET]],
  ['without a length, before a clean end', WITHOUT_LENGTH, [ENDED, CLOSED]],
])('a complete response counts: %s', async (_what, response, after) => {
  const call = await callWith(response, after);
  expect([call.events, call.text.length]).toEqual([['start', '200', 'end'], BODY.length]);
});

it.each([
  ['cut by a reset', WITH_LENGTH.slice(0, -1), [RESET]],
  ['without a length, before a reset', WITHOUT_LENGTH, [RESET]],
  ['without a length, before an end and a reset', WITHOUT_LENGTH, [ENDED, RESET]],
  ['without a length, before a close without an end', WITHOUT_LENGTH, [CLOSED]],
])('a response does not count, and its request was sent: %s', async (_what, response, after) => {
  const call = await callWith(response, after);
  expect(call.events).toEqual(['start', '200', 'error']);
  expect(call.error?.message).not.toContain(NOT_SENT);
});

it('HTTP/2: only the requests from the one that the thread has dropped are unsent', () => {
  const stream = new ThreadStream(1, THREAD, true).on('error', ignore);
  const isUnsent = ['sent', 'dropped', 'behind it'].map((request) => {
    const check = stream.beginRequest();
    stream.write(request);
    return check;
  });
  stream.onMessage({ ...CLOSED, error: { message: 'held up', code: 'LOCAL_DELAY' } });
  expect(isUnsent.map((check) => check())).toEqual([false, true, true]);
});
