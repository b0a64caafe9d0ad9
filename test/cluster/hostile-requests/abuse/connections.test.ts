// Clients that abuse HTTP/1.1 and HTTP/2 themselves.

import { once } from 'node:events';
import { connect, type IncomingHttpHeaders } from 'node:http2';
import { gzipSync } from 'node:zlib';
import { status as Status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished } from 'vitest';
import { list } from '../lib/shapes.ts';
import { dial, grpcSubmitOf, sagaOf, Victim } from './lib/victim.ts';

const MIB = 1_024 * 1_024;
const SUBMIT = 'POST /api/dtmsvr/submit HTTP/1.1\r\nHost: localhost\r\n';
const GRPC_SUBMIT = {
  ':method': 'POST',
  ':scheme': 'http',
  ':authority': 'localhost',
  ':path': '/dtmgimp.Dtm/Submit',
  'content-type': 'application/grpc',
};
/** RFC 9113 §6. */
const FRAME = { headers: 1, reset: 3, settings: 4, ping: 6, continuation: 9 };
const END_HEADERS = 4;

function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

describe('a slow client', () => {
  const victim = new Victim({ 'api.headersTimeoutMs': '400', 'api.receiveTimeoutMs': '600' });
  const timeouts = async () =>
    (await victim.node.metric('assent_api_rejected_total{code="RECEIVE_TIMEOUT"}')) ?? 0;

  /** A piece that crosses the answer resets the connection, and the answer may get lost by it. So the metric is the proof. */
  async function expectTimedOut(count: number, head: string, piece: string): Promise<void> {
    const clients = list(count, () => dial(victim.ports.httpPort, head));
    const silent = dial(victim.ports.httpPort, head + piece);
    const timer = setInterval(() => {
      for (const { socket } of clients) if (socket.writable) socket.write(piece);
    }, 150);
    onTestFinished(() => clearInterval(timer));
    await expect.poll(async () => (await victim.ask('/readyz')).status).toBe(200);
    await Promise.all(clients.map(({ heard }) => heard));
    expect(await silent.heard).toMatch(/^HTTP\/1.1 408 /);
    await expect.poll(timeouts).toBeGreaterThan(count);
  }

  it('a body that drips without an end is answered with 408', () =>
    expectTimedOut(1, `${SUBMIT}Transfer-Encoding: chunked\r\n\r\n`, '1\r\n \r\n'));

  it('hundreds of connections whose headers drip are answered with 408, and the node stays ready', () =>
    expectTimedOut(300, SUBMIT, 'X: y\r\n'));
});

describe('a rude client', () => {
  const victim = new Victim();
  const answerTo = (request: string) => dial(victim.ports.httpPort, request).heard;

  /** Sends the prefix of a message and `bytes`. Returns the status. */
  async function grpcStatusOf(
    length: number,
    bytes: Buffer,
    encoding = 'identity',
  ): Promise<number> {
    const session = connect(`http://127.0.0.1:${victim.ports.grpcPort}`).on(
      'error',
      () => undefined,
    );
    onTestFinished(() => session.destroy());
    const stream = session.request({ ...GRPC_SUBMIT, 'grpc-encoding': encoding });
    const prefix = Buffer.of(encoding === 'identity' ? 0 : 1, 0, 0, 0, 0);
    prefix.writeUInt32BE(length, 1);
    stream.on('error', () => undefined).end(Buffer.concat([prefix, bytes]));
    const [headers] = (await once(stream, 'response')) as [IncomingHttpHeaders];
    return Number(headers['grpc-status']);
  }

  it('a body of 8 MiB and one byte is answered with 413, and nothing is recorded', async () => {
    const saga = sagaOf('');
    const body = JSON.stringify(saga).padEnd(8 * MIB + 1);
    const answer = await answerTo(`${SUBMIT}Content-Length: ${body.length}\r\n\r\n${body}`);
    expect(answer).toMatch(/^HTTP\/1.1 413 .*connection: close/is);
    expect(await victim.statusOf(saga.gid)).toBeUndefined();
  });

  it('a header of 20 kB is answered with 431', async () => {
    expect(await answerTo(`${SUBMIT}X: ${'x'.repeat(20_000)}\r\n\r\n`)).toMatch(/^HTTP\/1.1 431 /);
  });

  it('a request with two lengths is refused, and what hides in it is not served', async () => {
    const body = '0\r\n\r\nGET /api/ping HTTP/1.1\r\nHost: localhost\r\n\r\n';
    const answer = await answerTo(
      `${SUBMIT}Content-Length: ${body.length}\r\nTransfer-Encoding: chunked\r\n\r\n${body}`,
    );
    expect(answer.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 400']);
  });

  it('a gRPC message of 8 MiB and one byte is refused as soon as it is announced', async () => {
    expect(await grpcStatusOf(8 * MIB + 1, Buffer.alloc(1))).toBe(Status.RESOURCE_EXHAUSTED);
  });

  it('a gRPC message that would unpack to a gigabyte is refused, as every compressed one is', async () => {
    const member = gzipSync(Buffer.alloc(16 * MIB));
    const bomb = Buffer.concat(list(64, () => member));
    expect(await grpcStatusOf(bomb.length, bomb, 'gzip')).toBe(Status.UNIMPLEMENTED);
  });

  const fields = Buffer.concat(
    Object.entries(GRPC_SUBMIT).flatMap(([name, value]) => [
      Buffer.of(0, name.length),
      Buffer.from(name),
      Buffer.of(value.length),
      Buffer.from(value),
    ]),
  );

  it.each<[string, (at: number) => readonly Buffer[]]>([
    [
      'calls that are reset at once',
      (at) => [
        frame(FRAME.headers, END_HEADERS, 2 * at + 1, fields),
        frame(FRAME.reset, 0, 2 * at + 1, Buffer.of(0, 0, 0, 8)),
      ],
    ],
    ['pings', () => [frame(FRAME.ping, 0, 0, Buffer.alloc(8))]],
    [
      'continued headers',
      (at) => [
        at === 0
          ? frame(FRAME.headers, 0, 1, fields)
          : frame(FRAME.continuation, 0, 1, Buffer.alloc(0)),
      ],
    ],
  ])('a flood of %s ends its connection, and no other', async (_what, framesOf) => {
    const { socket } = dial(victim.ports.grpcPort, 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    socket.write(frame(FRAME.settings, 0, 0, Buffer.alloc(0)));
    await once(socket, 'data');
    // It never stops by itself, so the test ends only if the node ends the connection.
    for (let sent = 0; socket.writable; sent += 2_000) {
      const frames = Buffer.concat(list(2_000, (at) => framesOf(sent + at)).flat());
      await new Promise((resolve) => socket.write(frames, () => setImmediate(resolve)));
    }
    expect(await victim.submitByGrpc(grpcSubmitOf(sagaOf('')))).toBeNull();
    await expect.poll(() => victim.node.metric('assent_grpc_inflight_bytes')).toBe(0);
  });
});
