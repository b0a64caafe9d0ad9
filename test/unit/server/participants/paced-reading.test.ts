// Answers of any size are read in small pieces, and leave time for everything else and everybody else.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { PacedReading } from '../../../../src/server/participants/paced-reading.ts';
import { realClock } from '../../../support/scheduler-clock.ts';
import { until } from '../../../support/scheduler-http.ts';

const MB = 1024 * 1024;
const SLICE_MS_MAX = 2;

const servers: Server[] = [];
const sockets: Socket[] = [];

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const server of servers.splice(0)) server.close();
});

/** Turns of the event loop that end when the test says so. Each piece that is read takes a millisecond. */
function turns() {
  let nowMs = 0;
  const deferred: (() => void)[] = [];
  const clock = {
    ...realClock,
    monotonicMs: () => nowMs,
    defer: (run: () => void) => void deferred.push(run),
  };
  const end = (): void => {
    for (const run of deferred.splice(0)) run();
  };
  const work = (): void => {
    nowMs += 1;
  };
  return { clock, end, work };
}

interface Service {
  readonly bytes: number;
  readonly target?: string;
  /** Runs whenever a piece is read. */
  readonly work?: () => void;
}

/** A connection to a service that sends so many bytes and closes, with all that was read of it. */
async function reading(paced: PacedReading, service: Service) {
  const { bytes, target = 'service', work } = service;
  const server = createServer((socket) => {
    // Some tests end while it still sends.
    socket.on('error', () => undefined);
    socket.end(Buffer.alloc(bytes, 'x'));
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  sockets.push(socket);
  paced.pace(socket, target);
  const seen = { socket, bytes: 0, pieces: 0, longest: 0, ended: false };
  socket.on('readable', () => {
    for (;;) {
      const piece = socket.read() as Buffer | null;
      if (piece === null) return;
      seen.bytes += piece.length;
      seen.pieces += 1;
      seen.longest = Math.max(seen.longest, piece.length);
      work?.();
    }
  });
  socket.on('end', () => {
    seen.ended = true;
  });
  return seen;
}

it('reads all that a service sends, in small pieces, and sees its end', async () => {
  const seen = await reading(new PacedReading(realClock), { bytes: 3 * MB + 1 });
  await until(() => seen.ended);
  expect(seen.bytes).toBe(3 * MB + 1);
  expect(seen.longest).toBeLessThanOrEqual(16 * 1024);
});

it('reads what may be headers in the smallest pieces', async () => {
  const seen = await reading(new PacedReading(realClock), { bytes: 16 * 1024 });
  await until(() => seen.ended);
  expect(seen).toMatchObject({ bytes: 16 * 1024, longest: 1024 });
});

it('reads for a bounded time in one turn, however many services send', async () => {
  const { clock, end, work } = turns();
  const paced = new PacedReading(clock);
  const seen = [
    await reading(paced, { bytes: MB, work }),
    await reading(paced, { bytes: MB, work }),
  ];
  const pieces = (): number => seen.reduce((sum, one) => sum + one.pieces, 0);
  await until(() => seen.every(({ socket }) => socket.readableLength > 0));
  // The first piece of each waits for nobody.
  const before = pieces();
  expect(before).toBeLessThanOrEqual(seen.length + SLICE_MS_MAX);
  end();
  expect(pieces()).toBe(before + SLICE_MS_MAX);
});

it('reads a short answer at once, however many connections have much to say', async () => {
  const { clock, work } = turns();
  const paced = new PacedReading(clock);
  const long: Awaited<ReturnType<typeof reading>>[] = [];
  for (let i = 0; i < 20; i += 1) {
    long.push(await reading(paced, { bytes: MB, target: 'talkative', work }));
  }
  await until(() => long.every(({ socket }) => socket.readableLength > 0));
  const short = await reading(paced, { bytes: 10, work });
  await until(() => short.bytes === 10);
});

it('reads an answer of some pieces soon, however many connections to another target talk', async () => {
  const { clock, end, work } = turns();
  const paced = new PacedReading(clock);
  for (let i = 0; i < 20; i += 1) await reading(paced, { bytes: MB, target: 'talkative', work });
  const brief = await reading(paced, { bytes: 3000, target: 'brief', work });
  await until(() => brief.bytes + brief.socket.readableLength === 3000);
  for (let turn = 0; turn < 3; turn += 1) end();
  expect(brief.bytes).toBe(3000);
});

it('reads nothing more of a connection that was given up', async () => {
  const { clock, work } = turns();
  const seen = await reading(new PacedReading(clock), { bytes: MB, work });
  await until(() => seen.pieces > SLICE_MS_MAX && seen.socket.readableLength > 0);
  seen.socket.destroy();
  expect(seen.socket.read()).toBeNull();
});
