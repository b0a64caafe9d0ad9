// Our HTTP/2 against that of Node (nghttp2), in both directions.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  connect as connectHttp2,
  createServer as createHttp2Server,
  type IncomingHttpHeaders,
  type Settings,
} from 'node:http2';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import {
  ByteBuffer,
  ClientSession,
  type Headers,
  ServerSession,
} from '../../../../src/server/http2/index.ts';

const ignore = (): void => undefined;
const PARTS = {
  clock: systemClock,
  headersMax: 300,
  headerBytesMax: 64 * 1024,
  repeatedHeaders: new Set([':path', ':status', 'x-text']),
  closed: ignore,
  streamClosed: ignore,
};

/** Every byte that a value may have, among so many short codes that Huffman coding is chosen. */
const EVERY_BYTE = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code))
  .filter((character) => /[\t -~\x80-\xff]/.test(character))
  .map((character) => `eeeeeeee${character}e`)
  .join('');

/** The texts overflow both header tables. The longest needs CONTINUATION frames. */
const EXCHANGES = [
  { text: EVERY_BYTE, body: randomBytes(300_000) },
  { text: randomBytes(15_000).toString('hex'), body: Buffer.alloc(0) },
  ...Array.from({ length: 60 }, (_, at) => ({
    text: `${at % 25}`.repeat(150),
    body: randomBytes(at * 50),
  })),
];

const SETTINGS: readonly (readonly [string, Settings])[] = [
  ['the defaults', {}],
  ['no header table', { headerTableSize: 0 }],
  ['a small header table and window', { headerTableSize: 200, initialWindowSize: 1_000 }],
  ['large frames and windows', { maxFrameSize: 1_000_000, initialWindowSize: 10_000_000 }],
];

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

describe.each(SETTINGS)('with %s', (_what, settings) => {
  it('our server echoes to Node’s client, also when that changes its settings meanwhile', async () => {
    const server = createServer({ noDelay: true }, (socket) => {
      new ServerSession(socket, {
        ...PARTS,
        streamsMax: 100,
        opened: (stream, headers) => {
          const body = new ByteBuffer();
          const end = (): void => {
            stream.respond({ ':status': '200' });
            stream.end(body.take(), { 'x-text': headers['x-text'] });
          };
          stream.read({ data: (bytes) => body.append(bytes), end, closed: ignore });
        },
      });
    });
    const session = connectHttp2(`http://127.0.0.1:${await portOf(server)}`);
    onTestFinished(() => session.destroy());
    const echoed = async ({ text, body }: (typeof EXCHANGES)[number]): Promise<boolean> => {
      const stream = session.request({ ':method': 'POST', 'x-text': text }).end(body);
      const ended = once(stream, 'trailers') as Promise<[IncomingHttpHeaders]>;
      const [[trailers], answer] = await Promise.all([ended, buffer(stream)]);
      return trailers['x-text'] === text && answer.equals(body);
    };
    expect(await Promise.all(EXCHANGES.map(echoed))).not.toContain(false);
    session.settings(settings);
    expect(await Promise.all(EXCHANGES.map(echoed))).not.toContain(false);
  });

  it('Node’s server echoes to our client', async () => {
    const server = createHttp2Server({ settings }).on('stream', (stream, headers) => {
      stream.respond({}, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'x-text': headers['x-text'] }));
      stream.pipe(stream);
    });
    const socket = connect({ host: '127.0.0.1', port: await portOf(server), noDelay: true });
    const session = await new Promise<ClientSession>((resolve) => {
      const made = new ClientSession(socket, {
        ...PARTS,
        ending: ignore,
        settingsReceived: () => resolve(made),
      });
    });
    onTestFinished(() => session.destroy());
    const start = { ':method': 'POST', ':scheme': 'http', ':authority': 'a', ':path': '/' };
    const echoed = ({ text, body }: (typeof EXCHANGES)[number]): Promise<boolean> =>
      new Promise((resolve) => {
        const answer = new ByteBuffer();
        let trailers: Headers | undefined;
        const stream = session.request([start, { 'x-text': text }], {
          data: (bytes) => answer.append(bytes),
          end: (last) => {
            trailers = last;
          },
          closed: () => resolve(trailers?.['x-text'] === text && answer.take().equals(body)),
        });
        stream.end(body);
      });
    expect(await Promise.all(EXCHANGES.map(echoed))).not.toContain(false);
  });
});
