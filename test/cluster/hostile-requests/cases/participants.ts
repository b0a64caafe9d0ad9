// Services whose answers are worse than none.

import { once } from 'node:events';
import type { RequestListener, ServerResponse } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { type Attack, inParallel, linger } from '../lib/attack.ts';
import { httpService } from '../lib/bad-services.ts';
import type { HostileCase } from '../lib/hostile-case.ts';
import { list, nested } from '../lib/shapes.ts';

const MB = 1_000_000;
const CHUNK = Buffer.alloc(MB, 'x');

export const PARTICIPANTS: readonly HostileCase[] = [
  {
    name: 'endless-answers',
    sends: 'sagas to services that answer with 1 GB, with a byte a second, or never',
    attack: async (attack) => {
      const urls = await services([
        (_request, response) => pour(response, 1_000),
        (_request, response) => {
          response.writeHead(200);
          const timer = setInterval(() => response.write('x'), 1_000);
          response.on('close', () => clearInterval(timer));
        },
        () => undefined,
      ]);
      await callAll(attack, urls);
    },
  },
  {
    name: 'broken-answers',
    needsQuietMachine: true,
    sends:
      'sagas to services that answer with garbage, endless headers, resets and redirects to themselves',
    attack: async (attack) => {
      const raw = await Promise.all(
        [
          (socket: Socket) => socket.write(CHUNK),
          (socket: Socket) => {
            socket.write('HTTP/1.1 200 OK\r\n');
            socket.write('x-more: and more\r\n'.repeat(100_000));
          },
          (socket: Socket) => socket.write(`HTTP/1.1 200 ${'x'.repeat(MB)}`),
          (socket: Socket) => socket.write('HTTP/1.1 100 Continue\r\n\r\n'.repeat(50_000)),
          (socket: Socket) => socket.resetAndDestroy(),
          (socket: Socket) =>
            socket.write(
              'HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\nffffffffffffffff\r\n',
            ),
        ].map(rawService),
      );
      const redirecting = await httpService((request, response) => {
        const location = `http://${request.headers.host ?? ''}/again/${Math.random()}`;
        response.writeHead(302, { location }).end();
      });
      await callAll(attack, [...raw, redirecting]);
    },
  },
  {
    name: 'answers-hard-to-read',
    needsQuietMachine: true,
    sends: 'sagas to services that answer with 1 MB of nested lists, of keys, or of FAILUR',
    attack: async (attack) => {
      const bodies = [
        nested(500_000),
        `{${list(80_000, (key) => `"k${key}":1`).join(',')}}`,
        'FAILUR'.repeat(170_000),
        `{"dtm_result":"${'ONGOIN'.repeat(170_000)}"}`,
      ];
      const urls = await services(
        bodies.flatMap((body) => [
          (_request, response) => response.writeHead(200).end(body),
          (_request, response) => response.writeHead(500).end(body),
        ]),
      );
      await callAll(attack, urls);
      await callAll(
        attack,
        urls.map((url) => `${url}/?method=step`),
        { protocol: 'json-rpc' },
      );
    },
  },
  {
    name: 'silent-services',
    needsQuietMachine: true,
    sends:
      'messages to 1,500 services that never answer, each of them called 13 times, with all the time of the world',
    attack: async (attack) => {
      const urls = await services(list(1_500, () => (request) => request.resume()));
      await inParallel(list(100, Number), 10, (number) => {
        const steps = list(200, (step) => ({
          action: urls[(number * 200 + step) % urls.length],
        }));
        return attack.post('submit', {
          gid: attack.gid(),
          trans_type: 'msg',
          concurrent: true,
          request_timeout: 315_360_000,
          steps,
          payloads: steps.map(() => '{}'),
        });
      });
      await linger(8);
    },
  },
  {
    name: 'grpc-answers',
    sends: 'sagas to gRPC services with trailers of 4 MB, messages of 1 GB, or no end',
    attack: async (attack) => {
      const addresses = await Promise.all(
        [
          (stream: ServerHttp2Stream) => {
            stream.respond(GRPC_HEADERS, { waitForTrailers: true });
            stream.on('wantTrailers', () =>
              stream.sendTrailers({ 'grpc-status': '13', 'grpc-message': 'x'.repeat(4 * MB) }),
            );
            stream.end();
          },
          (stream: ServerHttp2Stream) => {
            stream.respond(GRPC_HEADERS);
            pour(stream, 1_000);
          },
          (stream: ServerHttp2Stream) => {
            stream.respond({
              ...GRPC_HEADERS,
              ...Object.fromEntries(list(5_000, (key) => [`x-${key}`, 'and more'])),
            });
          },
          () => undefined,
        ].map(grpcService),
      );
      await callAll(
        attack,
        addresses.map((address) => `${address}/busi.Busi/TransIn`),
        { protocol: 'grpc' },
      );
    },
  },
];

const GRPC_HEADERS = { ':status': 200, 'content-type': 'application/grpc' };
const SAGAS_PER_SERVICE = 20;
const HEADER_BYTES_MAX = 16 * MB;

/** Sagas of ten steps at once to each of them, tried again every second. */
async function callAll(attack: Attack, urls: readonly string[], more: object = {}): Promise<void> {
  const calls = urls.flatMap((url) => list(SAGAS_PER_SERVICE, () => url));
  await inParallel(calls, 32, (url) =>
    attack.post('submit', {
      gid: attack.gid(),
      trans_type: 'saga',
      steps: list(10, () => ({ action: url, compensate: url })),
      payloads: list(10, () => '{}'),
      custom_data: '{"concurrent":true}',
      retry_interval: 1,
      ...more,
    }),
  );
  await linger(4);
}

function services(listeners: readonly RequestListener[]): Promise<readonly string[]> {
  return Promise.all(listeners.map(httpService));
}

/** As many MB as the reader takes. */
function pour(to: ServerResponse | ServerHttp2Stream, megabytes: number): void {
  let left = megabytes;
  const go = (): void => {
    while (left > 0 && !to.destroyed) {
      left -= 1;
      if (!to.write(CHUNK)) {
        to.once('drain', go);
        return;
      }
    }
    to.end();
  };
  to.on('error', () => undefined);
  go();
}

async function rawService(answer: (socket: Socket) => unknown): Promise<string> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.once('data', () => answer(socket));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/step`;
}

async function grpcService(answer: (stream: ServerHttp2Stream) => unknown): Promise<string> {
  const server = createHttp2Server({ maxSendHeaderBlockLength: HEADER_BYTES_MAX });
  server.on('stream', (stream) => {
    stream.on('error', () => undefined);
    answer(stream);
  });
  server.on('sessionError', () => undefined);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
