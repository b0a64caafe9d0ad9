// What counts as the answer of a gRPC service, and what becomes of a call that it refuses unread.

import { constants, type ServerHttp2Stream } from 'node:http2';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import {
  type Answer,
  caller,
  callTo,
  closeAll,
  EMPTY,
  HEADERS,
  ok,
  service,
} from '../../../support/raw-grpc.ts';
import { callOnce, until } from '../../../support/scheduler-http.ts';

afterEach(closeAll);

describe('the answer of a gRPC service', () => {
  it.each<[string, Answer, string]>([
    [
      'OK without a message is no result',
      (stream) => stream.respond({ ...HEADERS, 'grpc-status': '0' }, { endStream: true }),
      'answered OK without a message',
    ],
    [
      'OK with half a message is no result',
      (stream) => ok(stream, Buffer.from([0, 0, 0, 0, 9, 1])),
      'answered OK without a message',
    ],
    [
      'the answer of a proxy is no result',
      (stream) => stream.respond({ ':status': 502 }, { endStream: true }),
      'answered 502 of HTTP, and no gRPC; the service behind the proxy is down or too slow',
    ],
    [
      'OK that comes with an error of HTTP is no result',
      (stream) => stream.respond({ ':status': 404, 'grpc-status': '0' }, { endStream: true }),
      'answered 404 of HTTP, and no gRPC',
    ],
    [
      'OK behind an error of HTTP is no result, even with a message',
      (stream) => {
        stream.respond({ ...HEADERS, ':status': 500 }, { waitForTrailers: true });
        stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
        stream.end(EMPTY);
      },
      'answered OK without a message',
    ],
    [
      'an end without a status is no result',
      (stream) => {
        stream.respond(HEADERS);
        stream.end(EMPTY);
      },
      'got no answer: the call broke off: the service ended the call without a status',
    ],
    [
      'a status that is no number is unknown',
      (stream) => stream.respond({ ...HEADERS, 'grpc-status': '' }, { endStream: true }),
      'answered UNKNOWN; only OK means done',
    ],
    [
      'a status before the end is none',
      (stream) => {
        stream.respond({ ...HEADERS, 'grpc-status': '0' });
        stream.write(EMPTY, () => stream.close(constants.NGHTTP2_INTERNAL_ERROR));
      },
      'got no answer: the call broke off: ',
    ],
    [
      'a message that says it is too long is not waited for',
      (stream) => {
        stream.respond(HEADERS);
        stream.write(Buffer.from([0, 255, 255, 255, 255]));
      },
      'answered more than 1048576 bytes',
    ],
  ])('%s', async (_what, answer, detail) => {
    const { port, streams } = await service(answer);
    expect(await callOnce(caller(), callTo(port))).toMatchObject({
      kind: 'unknown',
      detail: expect.stringContaining(`busi.Busi/TransIn ${detail}`) as string,
    });
    await until(() => streams[0]?.destroyed === true);
  });

  it('counts however it is cut into pieces', async () => {
    const message = Buffer.from([0, 0, 0, 0, 3, 1, 2, 3]);
    const { port } = await service(async (stream) => {
      stream.respond(HEADERS, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      for (const byte of message) {
        stream.write(Buffer.from([byte]));
        await nextTurn();
      }
      stream.end();
    });
    expect((await callOnce(caller(), callTo(port))).kind).toBe('success');
  });

  it('counts when the service has not read the whole request, which is then broken off', async () => {
    const { port, streams } = await service((stream) =>
      stream.respond(
        { ...HEADERS, 'grpc-status': '10', 'grpc-message': 'too%20much: 100%' },
        { endStream: true },
      ),
    );
    const payload = new Uint8Array(1_000_000);
    expect(await callOnce(caller(), callTo(port, { payload }))).toMatchObject({
      kind: 'failure',
      // What is not encoded properly is kept as it is.
      detail: 'too%20much: 100%',
    });
    await until(() => streams[0]?.destroyed === true);
  });

  it('counts when the service has closed the stream without reading the whole request', async () => {
    const { port } = await service(async (stream) => {
      stream.pause().respond({ ...HEADERS, 'grpc-status': '10' }, { endStream: true });
      // Node 26 would drop the headers of a stream that is closed in the same turn.
      await nextTurn();
      stream.close();
    });
    const payload = new Uint8Array(1_000_000);
    expect((await callOnce(caller(), callTo(port, { payload }))).kind).toBe('failure');
  });

  it('ends a large request that arrives whole', async () => {
    const payload = new Uint8Array(300_000).fill(7);
    let bytes = 0;
    const { port } = await service((stream) => {
      stream.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
      });
      stream.on('end', () => ok(stream));
    });
    expect((await callOnce(caller(), callTo(port, { payload }))).kind).toBe('success');
    expect(bytes).toBe(300_005);
  });
});

describe('a call that a gRPC service refuses unread', () => {
  const refuse = (stream: ServerHttp2Stream): void =>
    stream.close(constants.NGHTTP2_REFUSED_STREAM);

  it('is sent again', async () => {
    const { port, streams } = await service((stream, number) =>
      number < 2 ? refuse(stream) : ok(stream),
    );
    expect((await callOnce(caller(), callTo(port))).kind).toBe('success');
    expect(streams).toHaveLength(3);
  });

  it('is not sent again when the connection ends with the same code, since the service may have looked at it', async () => {
    const { port, streams } = await service((stream, number) => {
      if (number > 0) ok(stream);
      else {
        stream.session?.goaway(constants.NGHTTP2_REFUSED_STREAM, 1_001);
        stream.session?.destroy();
      }
    });
    expect((await callOnce(caller(), callTo(port))).kind).toBe('unknown');
    expect(streams).toHaveLength(1);
  });

  it.each<[string, Answer]>([
    [
      'its response has begun',
      (stream) => {
        stream.respond(HEADERS);
        stream.write(EMPTY, () => stream.close(constants.NGHTTP2_REFUSED_STREAM));
      },
    ],
    [
      'it is the last one that a GOAWAY admits',
      ({ session, id }) => {
        session?.goaway(constants.NGHTTP2_INTERNAL_ERROR, id);
        session?.destroy();
      },
    ],
  ])('is not sent again when %s', async (_when, answer) => {
    const { port, streams } = await service(answer);
    expect((await callOnce(caller(), callTo(port))).kind).toBe('unknown');
    expect(streams).toHaveLength(1);
  });

  it('is not sent again for ever', async () => {
    const { port, streams } = await service(refuse);
    expect(await callOnce(caller(), callTo(port))).toMatchObject({
      kind: 'unknown',
      detail:
        'busi.Busi/TransIn was refused again and again; behind a proxy, the service may have run it',
    });
    expect(streams).toHaveLength(4);
  });

  it('is not sent again when this node may not call any more', async () => {
    const { port, streams } = await service(refuse);
    const outcome = await callOnce(caller(), callTo(port), () => streams.length === 0);
    expect(outcome).toMatchObject({
      kind: 'unknown',
      detail: 'busi.Busi/TransIn was refused unread, and could not be sent again',
    });
    expect(streams).toHaveLength(1);
  });
});
