// Clients that hold connections instead of using them.

import { type ClientHttp2Session, connect } from 'node:http2';
import type { Socket } from 'node:net';
import { type Attack, inParallel, linger } from '../lib/attack.ts';
import type { HostileCase } from '../lib/hostile-case.ts';
import type { Target } from '../lib/protocol.ts';
import { list, repeated } from '../lib/shapes.ts';

const MB = 1_000_000;

export const CONNECTIONS: readonly HostileCase[] = [
  {
    name: 'answers-never-read',
    needsQuietMachine: true,
    sends: '300 queries of transactions of 3.6 MB by clients that never read an answer',
    attack: async (attack) => {
      const gids = await largeTransactions(attack, 6);
      await inParallel(list(300, String), 50, async (number) => {
        const gid = gids[Number(number) % gids.length] ?? '';
        const socket = await attack.connection();
        socket.pause();
        socket.write(`GET /api/dtmsvr/query?gid=${gid} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
      });
      await linger(8);
    },
  },
  {
    name: 'pipelined-and-never-read',
    needsQuietMachine: true,
    sends: '20 connections that ask for 3.6 MB 1,000 times each without reading',
    attack: async (attack) => {
      const [gid = ''] = await largeTransactions(attack, 1);
      const question = `GET /api/dtmsvr/query?gid=${gid} HTTP/1.1\r\nhost: localhost\r\n\r\n`;
      await inParallel(list(20, String), 20, async () => {
        const socket = await attack.connection();
        socket.pause();
        socket.write(question.repeat(1_000));
      });
      await linger(6);
    },
  },
  {
    name: 'idle-connections',
    needsQuietMachine: true,
    sends: '11,000 connections to one node on which nothing is ever sent',
    secondsMax: 25,
    attack: async (attack) => {
      await openMany(attack, 11_000, () => undefined);
      await linger(5);
    },
  },
  {
    name: 'half-requests',
    sends: '3,000 requests whose headers never end, and 1,000 of 8 MB whose bodies never come',
    attack: async (attack) => {
      await openMany(attack, 3_000, (socket) =>
        socket.write('POST /api/dtmsvr/submit HTTP/1.1\r\nhost: localhost\r\nx-slow: '),
      );
      await openMany(attack, 1_000, (socket) =>
        socket.write(
          'POST /api/dtmsvr/submit HTTP/1.1\r\nhost: localhost\r\ncontent-length: 8000000\r\n\r\n{"gid":',
        ),
      );
      await linger(5);
    },
  },
  {
    name: 'half-bodies',
    needsQuietMachine: true,
    sends: '200 bodies of 8 MB of which the last byte never comes',
    attack: async (attack) => {
      const body = Buffer.alloc(8 * MB - 1, ' ');
      await openMany(attack, 200, (socket) => {
        socket.write(
          `POST /api/dtmsvr/submit HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${8 * MB}\r\n\r\n`,
        );
        socket.write(body);
      });
      await linger(5);
    },
  },
  {
    name: 'garbage',
    sends: 'random bytes, endless lines and endless headers to the HTTP and gRPC ports',
    attack: async (attack) => {
      const noise = Buffer.from(list(100_000, (index) => (index * 7919) % 256));
      const endless = Buffer.alloc(MB, 'x');
      const headers = Buffer.from('x-more: and more\r\n'.repeat(60_000));
      await inParallel(list(300, Number), 50, async (number) => {
        const port = number % 2 === 0 ? 'http' : 'grpc';
        const socket = await attack.connection(undefined, port);
        if (number % 3 === 0) socket.write(noise);
        else if (number % 3 === 1) socket.write(endless);
        else {
          socket.write('GET /api/dtmsvr/newGid HTTP/1.1\r\nhost: localhost\r\n');
          socket.write(headers);
        }
      });
      await linger(2);
    },
  },
  {
    name: 'grpc-idle-connections',
    needsQuietMachine: true,
    sends: '11,000 connections to the gRPC port of one node on which nothing is ever sent',
    secondsMax: 25,
    attack: async (attack) => {
      await openMany(attack, 11_000, () => undefined, 'grpc');
      await linger(5);
    },
  },
  {
    name: 'grpc-half-calls',
    needsQuietMachine: true,
    sends: '50 gRPC connections with as many calls as allowed, each with a message that never ends',
    attack: async (attack) => {
      await withSessions(attack, 50, (session) => {
        for (let i = 0; i < 100; i += 1) {
          const stream = session.request(GRPC_SUBMIT);
          stream.on('error', () => undefined);
          stream.write(grpcFrame(3 * MB, Buffer.alloc(10_000)));
        }
      });
      await linger(6);
    },
  },
  {
    name: 'grpc-packed-headers',
    needsQuietMachine: true,
    sends:
      '10,000 gRPC calls without a message, each with a few bytes that stand for headers of 58 kB',
    attack: async (attack) => {
      const headers = { ...GRPC_SUBMIT, 'x-parts-bin': [...list(20, () => ','.repeat(2_900))] };
      await withSessions(attack, 10, (session) => {
        for (let i = 0; i < 990; i += 1) {
          session.request(headers).on('error', () => undefined);
        }
      });
      await linger(6);
    },
  },
  {
    name: 'grpc-rapid-reset',
    needsQuietMachine: true,
    sends: '200,000 gRPC calls that are cancelled as soon as they are made',
    attack: async (attack) => {
      await withSessions(attack, 20, async (session) => {
        for (let round = 0; round < 100 && !session.destroyed; round += 1) {
          for (let i = 0; i < 100; i += 1) {
            const stream = session.request(GRPC_SUBMIT);
            stream.on('error', () => undefined);
            stream.close(8);
          }
          await new Promise((resolve) => setImmediate(resolve));
        }
      });
      await linger(2);
    },
  },
  {
    name: 'grpc-begun-calls',
    needsQuietMachine: true,
    sends:
      '20 gRPC connections that begin 30,000 calls each in one piece; half of them cancel each at once',
    attack: async (attack) => {
      const { id } = await attack.leader();
      const sockets: Socket[] = [];
      for (let i = 0; i < 20; i += 1) {
        const socket = await attack.connection(id, 'grpc');
        socket.once('close', () => attack.count('closed connection'));
        socket.resume();
        socket.write(HTTP2_PREFACE);
        sockets.push(socket);
      }
      const begun = [begunCalls(30_000, 'left'), begunCalls(30_000, 'cancelled')];
      for (const [number, socket] of sockets.entries()) socket.write(begun[number % 2] ?? '');
      await linger(6);
    },
  },
  {
    name: 'grpc-empty-frames',
    needsQuietMachine: true,
    sends:
      '20 gRPC connections that send nothing but frames without meaning, as fast as they are taken',
    attack: async (attack) => {
      const { id } = await attack.leader();
      await inParallel(list(20, Number), 20, async (number) => {
        const socket = await attack.connection(id, 'grpc');
        const frames = EMPTY_FRAMES[number % EMPTY_FRAMES.length] ?? Buffer.alloc(0);
        const send = (): void => {
          if (socket.destroyed) return;
          if (socket.write(frames)) setImmediate(send);
          else socket.once('drain', send);
        };
        socket.once('close', () => attack.count('closed connection'));
        socket.resume();
        socket.write(HTTP2_PREFACE);
        send();
      });
      await linger(6);
    },
  },
];

const HTTP2_PREFACE = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  http2Frames(4, 0, 0, 1),
]);

/** `Submit`, packed as RFC 7541 has it: numbers stand for names and values of its table. */
const SUBMIT_HEADERS = Buffer.concat([
  Buffer.from([0x83, 0x86, 0x01, 1, 0x61, 0x04, 19]),
  Buffer.from('/dtmgimp.Dtm/Submit'),
  Buffer.from([0x0f, 0x10, 16]),
  Buffer.from('application/grpc'),
  Buffer.from([0x00, 2]),
  Buffer.from('te'),
  Buffer.from([8]),
  Buffer.from('trailers'),
]);

/** Calls that have no message yet. */
function begunCalls(count: number, then: 'left' | 'cancelled'): Buffer {
  const headers = Buffer.concat([http2Frames(1, 1, 0, 1), SUBMIT_HEADERS]);
  headers.writeUIntBE(SUBMIT_HEADERS.length, 0, 3);
  headers[4] = 4;
  const call = then === 'left' ? headers : Buffer.concat([headers, http2Frames(3, 1, 4, 1)]);
  const calls = Buffer.alloc(count * call.length, call);
  for (let i = 0; i < count; i += 1) {
    calls.writeUInt32BE(2 * i + 1, i * call.length + 5);
    if (then === 'cancelled') calls.writeUInt32BE(2 * i + 1, i * call.length + headers.length + 5);
  }
  return calls;
}

/** The same frame many times; its payload is `length` bytes, the last of which is 1. */
function http2Frames(type: number, streamId: number, length: number, count: number): Buffer {
  const frame = Buffer.alloc(9 + length);
  frame.writeUIntBE(length, 0, 3);
  frame[3] = type;
  frame.writeUInt32BE(streamId, 5);
  if (length > 0) frame[8 + length] = 1;
  return Buffer.alloc(count * frame.length, frame);
}

/** Window updates, priorities, and frames of a type that does not exist. */
const EMPTY_FRAMES: readonly Buffer[] = [
  http2Frames(8, 0, 4, 3_000),
  http2Frames(2, 3, 5, 3_000),
  http2Frames(200, 0, 0, 3_000),
];

const GRPC_SUBMIT = {
  ':method': 'POST',
  ':path': '/dtmgimp.Dtm/Submit',
  'content-type': 'application/grpc',
  te: 'trailers',
};

/** The beginning of a message that says it is `length` bytes long. */
function grpcFrame(length: number, beginning: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(length, 1);
  return Buffer.concat([prefix, beginning]);
}

async function withSessions(
  attack: Attack,
  count: number,
  use: (session: ClientHttp2Session) => unknown,
): Promise<void> {
  await inParallel(list(count, String), count, async () => {
    const session = connectTo(attack.node());
    session.on('error', () => attack.count('connection error'));
    session.on('goaway', () => attack.count('goaway'));
    await use(session);
  });
}

function connectTo({ grpcAddress }: Target): ClientHttp2Session {
  return connect(`http://${grpcAddress}`);
}

/** To node 1 alone: the others could not tell. */
async function openMany(
  attack: Attack,
  count: number,
  use: (socket: Socket) => unknown,
  port: 'http' | 'grpc' = 'http',
): Promise<void> {
  await inParallel(list(count, String), 200, async () => {
    use(await attack.connection(1, port));
  });
}

async function largeTransactions(attack: Attack, count: number): Promise<readonly string[]> {
  const payload = repeated('x', 3.6 * MB);
  const gids = list(count, () => attack.gid());
  await inParallel(gids, 4, (gid) =>
    attack.post('prepare', {
      gid,
      trans_type: 'saga',
      steps: [{ action: '', compensate: '' }],
      payloads: [payload],
    }),
  );
  return gids;
}
