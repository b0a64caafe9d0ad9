// Several requests on one connection: their order, their end, and what they take of memory.

import { connect, type Socket } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, describe, expect, it } from 'vitest';
import { writeUntilStalled } from '../../../support/backpressure.ts';
import { applied, saga, type TestApi, testApi } from '../fakes.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const open: TestApi[] = [];

async function listening() {
  const test = testApi();
  open.push(test);
  const { port } = await test.api.listen({ host: '127.0.0.1', port: 0 });
  return { ...test, port };
}

afterEach(async () => {
  for (const { api } of open.splice(0)) await api.close();
});

function dial(port: number): Socket {
  return connect(port, '127.0.0.1').on('error', () => undefined);
}

async function spoken(socket: Socket): Promise<string> {
  let text = '';
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  await new Promise((resolve) => socket.on('close', resolve));
  return text;
}

function heldBytes(): number {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

const HEAD = 'POST /api/dtmsvr/submit HTTP/1.1\r\nHost: localhost\r\n';
const BODY = JSON.stringify(saga());
const SUBMIT = `${HEAD}Content-Length: ${Buffer.byteLength(BODY)}\r\n\r\n${BODY}`;

describe('memory', () => {
  it('of a body is about what is counted for it, however small its chunks', async () => {
    const { port, metrics } = await listening();
    const client = dial(port);
    const before = heldBytes();
    client.write(`${HEAD}Transfer-Encoding: chunked\r\n\r\n${'1\r\nx\r\n'.repeat(200_000)}`);
    const countedBytes = async () =>
      Number(/assent_api_inflight_bytes (\d+)/.exec(await metrics.text())?.[1]);
    while ((await countedBytes()) < 200_000) await new Promise(setImmediate);
    const grownBytes = heldBytes() - before;
    client.destroy();
    expect(grownBytes).toBeLessThan(20 * 200_000);
  });

  it('behind the last request is bounded, because nothing more is read', async () => {
    const { port, coordinator } = await listening();
    let answer = (): void => undefined;
    coordinator.outcome = () =>
      new Promise((resolve) => {
        answer = () => resolve(applied());
      });
    const client = dial(port);
    client.write(SUBMIT);
    while (coordinator.requests.length === 0) await new Promise(setImmediate);
    const piece = Buffer.from('GET / HTTP/1.1\r\nHost:localhost\r\n\r\n'.repeat(5_000));
    // What the two sockets can hold is taken, and then no more.
    const ping = async () => (await fetch(`http://127.0.0.1:${port}/api/ping`)).text();
    expect(await writeUntilStalled(client, piece, 400, ping)).toBeLessThan(200);
    answer();
    client.destroy();
  });
});

describe('nothing behind an answer with "Connection: close" is carried out', () => {
  it.each([
    ['a route that is served directly', SUBMIT],
    ['a route that Fastify finds', SUBMIT.replace('submit', 'submit?a=1')],
  ])('%s', async (_name, submit) => {
    const { port, coordinator, health } = await listening();
    health.drain();
    const client = dial(port);
    const reply = spoken(client);
    client.write(`GET /api/dtmsvr/version HTTP/1.1\r\nHost: localhost\r\n\r\n${submit}`);
    expect((await reply).match(/HTTP\/1\.1 /g)).toHaveLength(1);
    expect(coordinator.requests).toEqual([]);
  });
});

it('a client that leaves with many requests open changes nothing for errors elsewhere', async () => {
  const { port, metrics } = await listening();
  const { stackTraceLimit } = Error;
  const client = dial(port);
  client.write('GET /api/dtmsvr/newGid HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(1_000));
  while (!(await metrics.text()).includes('OVERLOADED')) await new Promise(setImmediate);
  client.destroy();
  while (!(await metrics.text()).includes('assent_api_connections 0')) {
    await new Promise(setImmediate);
  }
  expect(stackTraceLimit).toBeGreaterThan(0);
  expect(Error.stackTraceLimit).toBe(stackTraceLimit);
});

it('what one connection asks for is carried out in its order', async () => {
  const { port, coordinator } = await listening();
  const { stored } = coordinator;
  let answer = (): void => undefined;
  coordinator.query = () =>
    new Promise((resolve) => {
      answer = () => resolve(stored);
    });
  const client = dial(port);
  const reply = spoken(client);
  const abort = JSON.stringify({ gid: 'pay-7', trans_type: 'saga' });
  client.write(
    `GET /api/dtmsvr/query?gid=pay-7 HTTP/1.1\r\nHost: localhost\r\n\r\n${SUBMIT.replace('submit', 'submit?a=1')}` +
      'POST /api/dtmsvr/abort HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n' +
      `Content-Length: ${abort.length}\r\n\r\n${abort}`,
  );
  const before = answer;
  while (answer === before) await new Promise(setImmediate);
  answer();
  await reply;
  expect(coordinator.requests.map(({ kind }) => kind)).toEqual(['submit', 'abort']);
});
