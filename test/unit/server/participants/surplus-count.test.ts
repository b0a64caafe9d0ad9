// The bound of a gRPC target's surplus connections, without sockets.

import { expect, it, vi } from 'vitest';
import { Endpoint } from '../../../../src/server/participants/discovery/endpoint.ts';
import type { GrpcConnection } from '../../../../src/server/participants/grpc/connection.ts';
import {
  ConnectionPool,
  SURPLUS_MAX,
} from '../../../../src/server/participants/grpc/connection-pool.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

it('an address that leaves the pool gives the room of its surplus connections back', () => {
  const busy = { isConnected: true, isFree: false, streamsMax: 1, retire: () => undefined };
  const dial = vi.fn(() => ({ ...busy }) as unknown as GrpcConnection);
  const pool = new ConnectionPool({
    clock: new ManualClock(),
    connectTimeoutMs: 1_000,
    dial,
    mayDial: () => true,
    swept: () => undefined,
  });
  const place = { host: 's1', name: 's1', address: '127.0.0.1', port: 1, weight: 1, priority: 0 };
  const endpoint = new Endpoint(place, 'http:', 1_000);
  for (let count = 0; count <= SURPLUS_MAX; count += 1) pool.open(endpoint);
  pool.retireEndpoint(endpoint);
  pool.open(endpoint);
  dial.mockClear();
  pool.grow([endpoint], 3);
  expect(dial).toHaveBeenCalledTimes(3);
});
