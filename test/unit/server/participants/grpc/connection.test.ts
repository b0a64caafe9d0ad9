// What happens between a gRPC request and the moment when node:http2 writes it.

import dns from 'node:dns';
import { once } from 'node:events';
import { afterEach, expect, it } from 'vitest';
import { GrpcConnection } from '../../../../../src/server/participants/grpc/connection.ts';
import type { GrpcResult } from '../../../../../src/server/participants/grpc/exchange.ts';
import type { FrameBudget } from '../../../../../src/server/participants/grpc/frame-budget.ts';
import { GatedSocket } from '../../../../../src/server/participants/grpc/gated-socket.ts';
import { WriteGate } from '../../../../../src/server/threads/index.ts';
import { closeAll, closing, service } from '../../../../support/raw-grpc.ts';
import { realClock } from '../../../../support/scheduler-clock.ts';
import { until } from '../../../../support/scheduler-http.ts';

afterEach(closeAll);

const ignore = (): void => undefined;

/** A connection with one call that the service has received, and never responds to. */
async function busyConnection() {
  const { port, streams, server } = await service(ignore);
  const gate = new WriteGate();
  gate.leaseChanged(Infinity);
  const to = { host: '127.0.0.1', port, proxy: undefined, lookup: dns.lookup, gate };
  let socket!: GatedSocket;
  const connection = new GrpcConnection({
    clock: realClock,
    origin: `http://127.0.0.1:${port}`,
    dial: (connected) => {
      socket = new GatedSocket(to, connected);
      return socket;
    },
    budget: { watch: ignore, forget: ignore } as unknown as FrameBudget,
    responseBytesMax: 1_000,
    free: ignore,
    ended: ignore,
  });
  closing.push(() => socket.destroy());
  const send = () =>
    new Promise<GrpcResult>((resolve) =>
      connection.send({ ':method': 'POST', ':path': '/a/b' }, new Uint8Array(), resolve),
    );
  await until(() => connection.isFree);
  const running = send();
  await once(server, 'stream');
  return { gate, socket, streams, send, running };
}

type Busy = Awaited<ReturnType<typeof busyConnection>>;

/** A SETTINGS frame that allows one stream. */
const ONE_STREAM = Buffer.from([0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 1]);

it.each<[string, (busy: Busy) => unknown]>([
  ['the lease ends', ({ gate }) => gate.leaseChanged(0)],
  ['the egress policy changes', ({ gate }) => gate.policyChanged()],
])('a request stays unsent, and a running one does not, if %s', async (_what, change) => {
  const busy = await busyConnection();
  const late = busy.send();
  change(busy);
  expect([(await late).kind, (await busy.running).kind]).toEqual(['unsent', 'interrupted']);
  expect(busy.streams).toHaveLength(1);
});

it('a later request does not lend its egress policy to an earlier one in the same write', async () => {
  const { gate, send } = await busyConnection();
  const earlier = send();
  gate.policyChanged();
  expect(await Promise.all([earlier, send()])).toEqual([{ kind: 'unsent' }, { kind: 'unsent' }]);
});

it('a request does not wait in node:http2 when the service lowers its limit of streams', async () => {
  const { socket, send, streams } = await busyConnection();
  const late = send();
  socket.push(ONE_STREAM);
  expect((await late).kind).toBe('unsent');
  expect(streams).toHaveLength(1);
});
