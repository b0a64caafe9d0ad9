// How long a client's connection lives: its keepalive and its age.

import type { Socket } from 'node:net';
import { expect, it } from 'vitest';
import { CallPacer } from '../../../../src/server/grpc/call-pacer.ts';
import {
  ClientConnection,
  openBuiltInSession,
} from '../../../../src/server/grpc/client-connection.ts';
import { FloodGuard } from '../../../../src/server/grpc/flood-guard.ts';
import { UnfinishedCalls } from '../../../../src/server/grpc/unfinished-calls.ts';
import { FLAG, FRAME, PREFACE } from '../../../../src/server/http2/frames.ts';
import { Admission } from '../../../../src/server/listener/admission.ts';
import { Connections } from '../../../../src/server/listener/listening.ts';
import { configWith } from '../fakes.ts';
import { frame, numbers, RawPeer } from '../http2/raw-peer.ts';

async function connected(grpcConnectionAgeMs: number) {
  const peer = new RawPeer();
  const { clock } = peer;
  const limits = { ...configWith({}).api, grpcConnectionAgeMs };
  const socket = peer.socket as unknown as Socket;
  new ClientConnection(socket, socket, {
    clock,
    random: { next: () => 0 },
    limits,
    admission: new Admission(limits),
    connections: new Connections(limits),
    floodGuard: new FloodGuard(limits.headerBytesMax),
    callPacer: new CallPacer(clock),
    unfinished: new UnfinishedCalls(clock),
    openSession: openBuiltInSession,
    oversized: () => undefined,
    arrived: () => undefined,
  });
  await peer.send(PREFACE, frame(FRAME.settings, 0, 0));
  const typesWithin = async (durationMs: number): Promise<readonly number[]> => {
    await clock.advance(durationMs);
    return (await peer.send()).map(({ type }) => type);
  };
  return { peer, typesWithin };
}

const PONG = frame(FRAME.ping, FLAG.ack, 0, Buffer.alloc(8));

it('it is pinged every minute, and closed when it does not answer within 20 seconds', async () => {
  const { peer, typesWithin } = await connected(0);
  expect(await typesWithin(79_000)).toEqual([FRAME.ping]);
  await peer.send(PONG);
  expect([await typesWithin(79_000), peer.socket.destroyed]).toEqual([[FRAME.ping], false]);
  expect([await typesWithin(1_000), peer.socket.destroyed]).toEqual([[], true]);
});

it('at its age it is sent away, and a call that crosses this has another minute', async () => {
  const { peer, typesWithin } = await connected(10_000);
  expect([await typesWithin(8_999), await typesWithin(1)]).toEqual([
    [],
    [FRAME.goaway, FRAME.ping],
  ]);
  const call = frame(FRAME.headers, FLAG.endHeaders, 1, Buffer.of(0x83, 0x86, 0x84));
  expect(await peer.send(call, PONG)).toMatchObject([
    { type: FRAME.goaway, payload: numbers(1, 0) },
  ]);
  expect([await typesWithin(59_999), peer.socket.destroyed]).toEqual([[FRAME.ping], false]);
  expect([await typesWithin(1), peer.socket.destroyed]).toEqual([[], true]);
});
