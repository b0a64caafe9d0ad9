// A burst of calls opens its connections a few at a time.

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { NameLookups } from '../../../../src/server/network/name-lookups.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  HttpCaller,
  type ParticipantsConfig,
} from '../../../../src/server/participants/index.ts';
import { CONNECTING_MAX } from '../../../../src/server/participants/target.ts';
import { freePort } from '../../../support/free-ports.ts';
import { OPEN_EGRESS } from '../../../support/open-egress.ts';
import { branchCall, callOnce, until } from '../../../support/scheduler-http.ts';
import { turnClock } from '../../../support/turn-clock.ts';

const COUNT = 2 * CONNECTING_MAX + 10;
const HOUR_MS = 3_600_000;

function bursting(port: number, config: Partial<ParticipantsConfig> = {}) {
  const { lookup } = new NameLookups();
  const caller = new HttpCaller(
    { clock: turnClock, egress: OPEN_EGRESS, lookup },
    {
      ...DEFAULT_PARTICIPANTS_CONFIG,
      inflightTotalMax: COUNT,
      keepAliveMs: HOUR_MS,
      watchMs: 0,
      ...config,
    },
  );
  onTestFinished(() => caller.close());
  const burst = (count = COUNT, mayWrite?: () => boolean) =>
    Array.from({ length: count }, (_, number) => {
      const call = branchCall(`http://127.0.0.1:${port}/`, {
        gid: `g${number}`,
        timeoutMs: HOUR_MS,
      });
      return callOnce(caller, call, mayWrite);
    });
  return { caller, burst };
}

async function holdingService() {
  const responses: ServerResponse[] = [];
  const server = createServer((_request, response) => responses.push(response));
  server.keepAliveTimeout = HOUR_MS;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const respond = async (count: number): Promise<void> => {
    await until(() => responses.length === count);
    for (const response of responses.splice(0)) response.end();
  };
  return { port: (server.address() as AddressInfo).port, responses, respond };
}

it('all get in flight, each once, and calls that find an idle connection are not held back', async () => {
  const { port, responses, respond } = await holdingService();
  const { caller, burst } = bursting(port);
  const first = burst();
  expect(caller.targets()).toMatchObject([
    { inflight: CONNECTING_MAX, queued: COUNT - CONNECTING_MAX },
  ]);
  await until(() => responses.length === COUNT);
  expect(new Set(responses.map(({ req }) => req.url)).size).toBe(COUNT);
  await respond(COUNT);
  await Promise.all(first);
  const second = burst();
  expect(caller.targets()).toMatchObject([{ inflight: COUNT, queued: 0 }]);
  await respond(COUNT);
  const outcomes = await Promise.all([...first, ...second]);
  expect(new Set(outcomes.map(({ kind }) => kind))).toEqual(new Set(['success']));
  expect([responses.length, caller.targets()]).toEqual([0, []]);
});

it('none is sent once the lease has ended, and none keeps its place (P2)', async () => {
  const { port, responses, respond } = await holdingService();
  const { caller, burst } = bursting(port);
  let hasLease = true;
  const calls = burst(COUNT, () => hasLease);
  hasLease = false;
  expect(await Promise.all(calls)).toEqual(Array(COUNT).fill({ kind: 'notSent', reason: 'lease' }));
  expect([responses.length, caller.targets()]).toEqual([0, []]);
  const later = burst();
  await respond(COUNT);
  await Promise.all(later);
});

it('the queue is bounded all the same (P8)', async () => {
  const { port } = await holdingService();
  const calls = bursting(port, { queueTotalMax: 1 }).burst(CONNECTING_MAX + 2);
  expect(await Promise.race(calls.slice(-2))).toEqual({ kind: 'notSent', reason: 'queueFull' });
});

it('a service that is down is not dialled for those that the throttle withdraws', async () => {
  let isDown = false;
  const calls = bursting(await freePort()).burst(COUNT, () => !isDown);
  await Promise.race(calls);
  isDown = true;
  const outcomes = await Promise.all(calls);
  const dialledCount = outcomes.filter(({ kind }) => kind === 'unknown').length;
  expect(dialledCount).toBeLessThanOrEqual(CONNECTING_MAX + 1);
});

it('a call on another route does not wait for the burst', async () => {
  const { port, responses } = await holdingService();
  const { caller, burst } = bursting(port);
  void burst(COUNT - 1);
  const other = branchCall(`http://127.0.0.1:${port}/pay`, { route: '/pay', timeoutMs: HOUR_MS });
  let queuedCount: number | undefined;
  void callOnce(caller, other, () => {
    queuedCount ??= caller.targets()[0]?.queued;
    return true;
  });
  await until(() => responses.length === COUNT);
  // Of those that were queued before it, two went first.
  expect(queuedCount).toBe(COUNT - CONNECTING_MAX - 3);
});
