// HTTP/2 sessions against a peer that sends any bytes (RFC 9113).

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ERROR, FLAG, FRAME, PREFACE, SETTING } from '../../../../src/server/http2/frames.ts';
import {
  ClientSession,
  type Http2Stream,
  ServerSession,
  type StreamReader,
} from '../../../../src/server/http2/index.ts';
import { type Frame, frame, numbers, RawPeer, setting } from './raw-peer.ts';

/** POST, http and `/` from the static table. */
const REQUEST = Buffer.of(0x83, 0x86, 0x84);
const STATUS_200 = Buffer.of(0x88);
const ENDED = FLAG.endHeaders | FLAG.endStream;
const SETTINGS = frame(FRAME.settings, 0, 0);
const PING = frame(FRAME.ping, 0, 0, Buffer.alloc(8));
const OK = { ':status': '200' };

const open = (id: number, flags: number = FLAG.endHeaders) =>
  frame(FRAME.headers, flags, id, REQUEST);
const data = (id: number, length: number, flags = 0) =>
  frame(FRAME.data, flags, id, Buffer.alloc(length));
const reset = (id: number, code: number) => frame(FRAME.reset, 0, id, numbers(code));
const credit = (id: number, bytes: number) => frame(FRAME.windowUpdate, 0, id, numbers(bytes));
const many = (length: number, of: (at: number) => Buffer) =>
  Buffer.concat(Array.from({ length }, (_, at) => of(at)));

/** The payloads of the frames of one type, as numbers behind the stream's id. */
function numbersOf(frames: readonly Frame[], type: number): readonly (readonly number[])[] {
  return frames
    .filter((one) => one.type === type)
    .map(({ id, payload }) => [
      id,
      ...Array.from({ length: payload.length / 4 }, (_, at) => payload.readUInt32BE(4 * at)),
    ]);
}

function dataBytes(frames: readonly Frame[], id: number): number {
  const own = frames.filter((one) => one.type === FRAME.data && one.id === id);
  return own.reduce((sum, { payload }) => sum + payload.length, 0);
}

function recorder(): StreamReader & { readonly heard: string[] } {
  const heard: string[] = [];
  return {
    heard,
    head: (headers) => heard.push(`head ${headers[':status']}`),
    data: (bytes) => heard.push(`data ${bytes.toString('hex')}`),
    end: () => heard.push('end'),
    closed: () => heard.push('closed'),
  };
}

function bareServer(opened: (stream: Http2Stream) => void = () => undefined) {
  const peer = new RawPeer();
  const streams: Http2Stream[] = [];
  const session = new ServerSession(peer.socket, {
    ...peer.parts,
    streamsMax: 3,
    opened: (stream) => {
      streams.push(stream);
      opened(stream);
    },
    streamClosed: () => undefined,
  });
  return { peer, session, streams };
}

async function server(opened?: (stream: Http2Stream) => void) {
  const made = bareServer(opened);
  await made.peer.send(PREFACE, SETTINGS);
  return made;
}

async function client() {
  const peer = new RawPeer();
  const ignore = () => undefined;
  const parts = { ...peer.parts, settingsReceived: ignore, ending: ignore, streamClosed: ignore };
  const session = new ClientSession(peer.socket, parts);
  await peer.send(SETTINGS);
  const request = (bytes = 1) => {
    const reader = recorder();
    const stream = session.request([{ ':path': '/' }], reader);
    stream.end(Buffer.alloc(bytes));
    return { stream, heard: reader.heard };
  };
  return { peer, session, request };
}

describe('a server', () => {
  it('reads a request with padding, a priority and continued headers, byte by byte', async () => {
    const reader = recorder();
    const { peer } = bareServer((stream) => stream.read(reader));
    const padded = FLAG.padded | FLAG.priority;
    const bytes = Buffer.concat([
      ...[PREFACE, SETTINGS, frame(200, 0, 0), frame(FRAME.priority, 0, 9, Buffer.alloc(5))],
      frame(
        FRAME.headers,
        padded,
        1,
        Buffer.of(2),
        Buffer.alloc(5),
        Buffer.of(0x83),
        Buffer.alloc(2),
      ),
      frame(FRAME.continuation, 0, 1, Buffer.of(0x86)),
      frame(FRAME.continuation, FLAG.endHeaders, 1, Buffer.of(0x84)),
      frame(FRAME.data, FLAG.padded | FLAG.endStream, 1, Buffer.of(1, 0xab, 0)),
    ]);
    for (const byte of bytes) await peer.send(Buffer.of(byte));
    expect([reader.heard, peer.closings]).toEqual([['data ab', 'end'], []]);
  });

  it.each<[string, keyof typeof ERROR, readonly Buffer[]]>([
    ['a frame that is too long', 'FRAME_SIZE_ERROR', [data(1, 16_385).subarray(0, 9)]],
    ['a short ping', 'FRAME_SIZE_ERROR', [frame(FRAME.ping, 0, 0)]],
    ['a short reset', 'FRAME_SIZE_ERROR', [frame(FRAME.reset, 0, 1)]],
    ['a short window update', 'FRAME_SIZE_ERROR', [frame(FRAME.windowUpdate, 0, 1)]],
    ['a short GOAWAY', 'FRAME_SIZE_ERROR', [frame(FRAME.goaway, 0, 0, numbers(0))]],
    ['half a setting', 'FRAME_SIZE_ERROR', [frame(FRAME.settings, 0, 0, Buffer.alloc(3))]],
    ['data without a stream', 'PROTOCOL_ERROR', [data(0, 1)]],
    ['data on an idle stream', 'PROTOCOL_ERROR', [data(3, 1)]],
    ['an even stream', 'PROTOCOL_ERROR', [open(2)]],
    ['a push', 'PROTOCOL_ERROR', [frame(FRAME.pushPromise, 0, 1, numbers(2))]],
    ['too much padding', 'PROTOCOL_ERROR', [frame(FRAME.data, FLAG.padded, 1, Buffer.of(1))]],
    ['a lone continuation', 'PROTOCOL_ERROR', [frame(FRAME.continuation, 0, 1)]],
    ['a ping within a header block', 'PROTOCOL_ERROR', [open(3, 0), PING]],
    ['a tiny frame size', 'PROTOCOL_ERROR', [setting(SETTING.maxFrameSize, 1)]],
    ['a window beyond 31 bits', 'FLOW_CONTROL_ERROR', [credit(0, 2 ** 31 - 1)]],
    ['such an initial window', 'FLOW_CONTROL_ERROR', [setting(SETTING.initialWindowSize, 2 ** 31)]],
    [
      'a damaged header block',
      'COMPRESSION_ERROR',
      [frame(FRAME.headers, ENDED, 3, Buffer.of(0x80))],
    ],
    [
      'endless empty continuations',
      'ENHANCE_YOUR_CALM',
      [open(3, 0), many(600, () => frame(FRAME.continuation, 0, 3))],
    ],
    [
      'an endless header block',
      'ENHANCE_YOUR_CALM',
      [open(3, 0), many(5, () => frame(FRAME.continuation, 0, 3, Buffer.alloc(16_000)))],
    ],
    ['a flood of pings', 'ENHANCE_YOUR_CALM', [many(1_001, () => PING)]],
    ['a flood of settings', 'ENHANCE_YOUR_CALM', [many(1_001, () => SETTINGS)]],
    [
      'streams that are reset at once',
      'ENHANCE_YOUR_CALM',
      [many(10_001, (at) => Buffer.concat([open(2 * at + 3), reset(2 * at + 3, 8)]))],
    ],
    [
      'streams that it must reset',
      'ENHANCE_YOUR_CALM',
      [many(10_001, (at) => Buffer.concat([open(2 * at + 3), credit(2 * at + 3, 0)]))],
    ],
    [
      'streams beyond its limit, on and on',
      'ENHANCE_YOUR_CALM',
      [many(10_003, (at) => open(2 * at + 3))],
    ],
  ])('ends the connection after %s: %s', async (_what, code, frames) => {
    const { peer, streams } = await server();
    await peer.send(open(1));
    const goaway = numbersOf(await peer.send(...frames), FRAME.goaway).at(-1);
    expect(goaway?.[2]).toBe(ERROR[code]);
    expect([peer.closings.length, streams.every(({ isClosed }) => isClosed)]).toEqual([1, true]);
    await peer.clock.advance(1_000);
    expect(peer.socket.destroyed).toBe(true);
  });

  it.each([
    ['no preface', [Buffer.from('PRI * HTTP/1.1')]],
    ['no settings', [PREFACE, open(1)]],
  ])('serves nobody who begins with %s', async (_what, bytes) => {
    const { peer, streams } = bareServer();
    await peer.send(...bytes);
    expect([peer.closings.length, streams]).toEqual([1, []]);
  });

  it.each<[string, keyof typeof ERROR, readonly Buffer[]]>([
    ['data behind the end', 'STREAM_CLOSED', [open(1, ENDED), data(1, 1)]],
    ['data beyond the window', 'FLOW_CONTROL_ERROR', [open(1), many(4, () => data(1, 16_384))]],
    ['a window beyond 31 bits', 'FLOW_CONTROL_ERROR', [open(1), credit(1, 2 ** 31 - 1)]],
    ['headers in the middle', 'PROTOCOL_ERROR', [open(1), open(1)]],
    ['malformed headers', 'PROTOCOL_ERROR', [frame(FRAME.headers, ENDED, 1, STATUS_200)]],
    [
      'too many headers',
      'ENHANCE_YOUR_CALM',
      [frame(FRAME.headers, ENDED, 1, REQUEST, Buffer.alloc(14, 0x90))],
    ],
  ])('ends only the stream after %s: %s', async (_what, code, frames) => {
    const { peer, streams } = await server();
    const answers = await peer.send(...frames, data(1, 1), open(3));
    expect(numbersOf(answers, FRAME.reset)).toEqual([[1, ERROR[code]]]);
    expect(streams.filter(({ isClosed }) => !isClosed).map(({ id }) => id)).toEqual([3]);
  });

  it('forgives resets over time', async () => {
    const { peer } = await server();
    for (let first = 1; first < 6_000; first += 1_200) {
      await peer.send(
        many(600, (at) => Buffer.concat([open(first + 2 * at), reset(first + 2 * at, 8)])),
      );
      await peer.clock.advance(20_000);
    }
    expect([peer.closings, numbersOf(await peer.send(PING), FRAME.goaway)]).toEqual([[], []]);
  });

  it('does not count the cancels of calls that it has told of', async () => {
    const { peer } = await server();
    const frames: Frame[] = [];
    for (let id = 1; id < 2_400; id += 2) {
      frames.push(...(await peer.send(open(id))), ...(await peer.send(reset(id, ERROR.CANCEL))));
      await peer.clock.advance(0);
    }
    expect([peer.closings, frames]).toEqual([[], []]);
  });

  it('lets open calls complete when it closes a connection for its resets', async () => {
    const { peer, streams } = await server();
    await peer.send(open(1, ENDED));
    const resets = many(1_001, (at) => Buffer.concat([open(2 * at + 3), reset(2 * at + 3, 8)]));
    expect(numbersOf(await peer.send(resets), FRAME.goaway)).toEqual([[0, 2 ** 31 - 1, 0]]);
    await peer.clock.advance(1_000);
    expect(numbersOf(await peer.send(), FRAME.goaway)).toEqual([[0, 2_003, 0]]);
    streams[0]?.end(undefined, OK);
    expect(await peer.send()).toMatchObject([{ type: FRAME.headers, id: 1 }]);
  });

  it('never tells of a stream that it refuses, at its limit or after its GOAWAY', async () => {
    const { peer, session, streams } = await server();
    const atLimit = await peer.send(many(4, (at) => open(2 * at + 1, ENDED)));
    expect(numbersOf(atLimit, FRAME.reset)).toEqual([[7, ERROR.REFUSED_STREAM]]);
    streams[0]?.end(undefined, OK);
    session.close();
    const afterwards = await peer.send(open(9));
    expect(numbersOf(afterwards, FRAME.goaway)).toEqual([[0, 7, ERROR.NO_ERROR]]);
    expect(numbersOf(afterwards, FRAME.reset)).toEqual([[9, ERROR.REFUSED_STREAM]]);
    expect([streams.map(({ id }) => id), peer.closings]).toEqual([[1, 3, 5], []]);
    for (const stream of streams) stream.end(undefined, OK);
    expect((await peer.send()).map(({ id }) => id)).toEqual([3, 5]);
    expect(peer.socket.writableEnded).toBe(true);
  });

  it('renews the window of a stream only when its data has been read', async () => {
    const { peer, streams } = await server();
    expect(
      await peer.send(
        open(1),
        many(3, () => data(1, 16_000)),
      ),
    ).toEqual([]);
    streams[0]?.read(recorder());
    expect(numbersOf(await peer.send(), FRAME.windowUpdate)).toEqual([[1, 48_000]]);
  });

  it('renews the window of the connection also for streams that are closed', async () => {
    const { peer } = await server((stream) => stream.end(undefined, OK));
    expect(numbersOf(await peer.send(open(1)), FRAME.reset)).toEqual([[1, ERROR.NO_ERROR]]);
    const answers = await peer.send(many(32, () => data(1, 16_384)));
    expect(numbersOf(answers, FRAME.windowUpdate)).toEqual([[0, 32 * 16_384]]);
  });

  it('http2/session.ts HT2 keeps data in its stream, and stops reading, while its client does not read', async () => {
    const { peer, streams } = await server();
    await peer.send(
      setting(SETTING.initialWindowSize, 2 ** 30),
      credit(0, 2 ** 30),
      open(1, ENDED),
    );
    peer.isReading = false;
    streams[0]?.end(Buffer.alloc(1_000_000));
    for (let reads = 0; reads < 30; reads += 1) {
      await peer.send(many(900, () => PING));
      await peer.clock.advance(0);
    }
    expect(peer.socket.writableLength).toBeLessThan(300_000);
    expect([streams[0]?.hasData, peer.socket.isPaused()]).toEqual([true, true]);
    peer.isReading = true;
    while (peer.socket.readableLength > 0) await peer.clock.advance(0);
    expect(streams[0]?.isClosed).toBe(true);
  });

  it('http2/session.ts HT3 lets the event loop go on after a thousand frames', async () => {
    const { peer, streams } = await server();
    await peer.send(many(1_000, () => frame(200, 0, 0)));
    await peer.send(open(1));
    expect(streams).toHaveLength(0);
    await peer.clock.advance(0);
    expect(streams).toHaveLength(1);
  });

  it('brings no request while it is paused', async () => {
    const { peer, session, streams } = await server();
    session.pause();
    await peer.send(open(1));
    expect(streams).toHaveLength(0);
    session.resume();
    await peer.send();
    expect(streams).toHaveLength(1);
  });
});

describe('a client', () => {
  it('writes a request before the event loop goes on', async () => {
    const { peer, request } = await client();
    peer.isReading = false;
    request();
    await new Promise((resolve) => process.nextTick(resolve));
    expect(peer.socket.writableLength).toBeGreaterThan(0);
  });

  it('sends no more than both windows allow, also when one shrinks below zero', async () => {
    const { peer, request } = await client();
    await peer.send(setting(SETTING.initialWindowSize, 10));
    request(100_000);
    expect(dataBytes(await peer.send(), 1)).toBe(10);
    expect(dataBytes(await peer.send(setting(SETTING.initialWindowSize, 4), credit(1, 7)), 1)).toBe(
      1,
    );
    expect(dataBytes(await peer.send(credit(1, 200_000)), 1)).toBe(65_535 - 11);
    const rest = await peer.send(credit(0, 200_000));
    expect([dataBytes(rest, 1), rest.at(-1)?.flags]).toEqual([100_000 - 65_535, FLAG.endStream]);
  });

  it('does not let a short message wait for all of a long one', async () => {
    const { peer, request } = await client();
    await peer.send(setting(SETTING.initialWindowSize, 2 ** 30));
    request(1_000_000);
    request(5);
    expect(dataBytes(await peer.send(credit(0, 20_000)), 3)).toBe(5);
  });

  it('passes over an interim response, and takes no data before a response', async () => {
    const { peer, request } = await client();
    const [first, second] = [request(), request()];
    const interim = Buffer.from('\x08\x03100', 'latin1');
    await peer.send(
      ...[1, 3].map((id) => frame(FRAME.headers, FLAG.endHeaders, id, interim)),
      frame(FRAME.headers, ENDED, 1, STATUS_200),
      data(3, 1, FLAG.endStream),
    );
    expect([first.heard, second.heard]).toEqual([['head 200', 'end', 'closed'], ['closed']]);
  });

  const goaway = (lastId: number, code: number) => frame(FRAME.goaway, 0, 0, numbers(lastId, code));
  const head = frame(FRAME.headers, FLAG.endHeaders, 3, STATUS_200);

  it.each<[string, readonly Buffer[], readonly boolean[]]>([
    ['a refusal', [reset(3, ERROR.REFUSED_STREAM)], [false, true]],
    ['a GOAWAY', [goaway(1, ERROR.NO_ERROR)], [false, true]],
    ['a GOAWAY in two steps', [goaway(2 ** 31 - 1, 0), goaway(0, 0)], [true, true]],
    ['another reset', [reset(3, ERROR.CANCEL)], [false, false]],
    ['a refusal behind a response', [head, reset(3, ERROR.REFUSED_STREAM)], [false, false]],
    ['a GOAWAY behind a response', [head, goaway(1, ERROR.NO_ERROR)], [false, false]],
    ['a GOAWAY with an error', [goaway(1, ERROR.INTERNAL_ERROR)], [false, true]],
  ])('knows which requests may be sent again after %s', async (_what, frames, refused) => {
    const { peer, request } = await client();
    const streams = [request().stream, request().stream];
    await peer.send(...frames);
    expect(streams.map(({ isRefused }) => isRefused)).toEqual(refused);
    expect(streams[1]?.isClosed).toBe(true);
  });

  it.each([ERROR.NO_ERROR, ERROR.INTERNAL_ERROR])(
    'sends no GOAWAY of its own behind one with the code %i, and lets its calls complete',
    async (code) => {
      const { peer, session, request } = await client();
      const { heard } = request();
      expect(numbersOf(await peer.send(goaway(1, code)), FRAME.goaway)).toEqual([]);
      await peer.send(frame(FRAME.headers, ENDED, 1, STATUS_200));
      expect([session.hasEnded, heard]).toEqual([true, ['head 200', 'end', 'closed']]);
    },
  );

  it("explains a call that is broken off by the GOAWAY's error", async () => {
    const { peer, request } = await client();
    const { stream } = request();
    await peer.send(goaway(1, ERROR.ENHANCE_YOUR_CALM));
    peer.socket.push(null);
    await peer.send();
    expect(stream).toMatchObject({
      isRefused: false,
      problem: 'Session closed with ENHANCE_YOUR_CALM',
    });
  });
});

describe('whatever frames arrive', () => {
  const payload = fc.oneof(
    fc.constantFrom(REQUEST, STATUS_200, Buffer.alloc(0), numbers(0), numbers(7), numbers(1, 0)),
    fc.uint8Array({ maxLength: 12 }),
  );
  const anyFrame = fc
    .tuple(fc.nat(10), fc.constantFrom(0, 1, 4, 5, 8, 44), fc.constantFrom(0, 1, 2, 3, 5), payload)
    .map(([type, flags, id, bytes]) => frame(type, flags, id, bytes));
  const likelyFrame = fc
    .constantFrom(1, 3, 5)
    .chain((id) =>
      fc.constantFrom(
        ...[
          open(id),
          open(id, ENDED),
          data(id, 1),
          data(id, 0, FLAG.endStream),
          reset(id, 8),
          credit(id, 9),
        ],
        ...[FLAG.endHeaders, ENDED].map((flags) => frame(FRAME.headers, flags, id, STATUS_200)),
        frame(FRAME.headers, ENDED, id),
      ),
    );
  const reads = fc.array(
    fc.array(fc.oneof({ arbitrary: likelyFrame, weight: 6 }, { arbitrary: anyFrame, weight: 1 }), {
      maxLength: 4,
    }),
  );

  it.each(['server', 'client'])(
    'http2/session.ts HT1 a %s tells each reader things in their order, and closes it once',
    (side) =>
      fc.assert(
        fc.asyncProperty(reads, async (all) => {
          const heard: string[][] = [];
          const serve = (stream: Http2Stream): void => {
            const reader = recorder();
            heard.push(reader.heard);
            stream.read(reader);
            if (stream.id === 3) stream.end(Buffer.alloc(70_000), OK);
          };
          const made = side === 'server' ? await server(serve) : await client();
          if ('request' in made)
            heard.push(...[1, 70_000, 1].map((bytes) => made.request(bytes).heard));
          for (const frames of all) await made.peer.send(...frames);
          made.session.destroy();
          for (const one of heard)
            expect(one.join()).toMatch(/^(head \d+,)?(data \w+,)*(end,)?closed$/);
          expect([made.session.streamCount, made.peer.closings.length]).toEqual([0, 1]);
        }),
      ),
  );
});
