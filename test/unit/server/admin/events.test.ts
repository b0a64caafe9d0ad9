// How the event stream reads the log. test/cluster/integration/protocol/queries.test.ts has real nodes.

import { getEventListeners } from 'node:events';
import { expect, it, vi } from 'vitest';
import type { Call } from '../../../../src/server/admin/call.ts';
import { eventHandlers } from '../../../../src/server/admin/events.ts';

const turn = () => new Promise(setImmediate);

/** A stream from index 0 of a log with 2,000 durable entries, past its first event. */
async function open(appliedIndex: number) {
  const read = vi.fn(async (_from: number, to: number) => [
    { kind: 'configuration', index: to - 1, timeMs: 0 },
  ]);
  const drainSignal = new AbortController().signal;
  const client = { isGone: false };
  const call = {
    actor: { name: 'ada' },
    isStillAllowed: () => true,
    request: { head: { headers: {} }, isGone: () => client.isGone },
    deps: { health: { draining: false, drainSignal } },
    replica: {
      log: { read },
      raft: { durableIndex: 2_000, leadership: () => ({ term: 1 }) },
      store: { appliedIndex, apply: { configuration: {} } },
    },
  } as unknown as Call;
  const { pieces } = eventHandlers()['GET /v1/events']({ after: 0 }, call);
  await pieces.next();
  return { read, client, drainSignal, next: async () => (await pieces.next()).value };
}

it('EV2: sends no entry that this node has not applied', async () => {
  const { next } = await open(7);
  expect(await next()).toMatch(/^id: 7\nevent: change/);
});

it('EV3: reads nothing ahead for a client that has not consumed its last event', async () => {
  const { read, next } = await open(2_000);
  expect(await next()).toMatch(/^id: 500\n/);
  await turn();
  expect(read).toHaveBeenCalledTimes(1);
  expect(await next()).toMatch(/^id: 1000\n/);
});

it('EV4: sets no timer and reads nothing once the last client has left', async () => {
  const { read, client, drainSignal, next } = await open(2_000);
  await next();
  client.isGone = true;
  expect(await next()).toBeUndefined();
  await turn();
  // The timer of a round listens to this signal.
  expect(getEventListeners(drainSignal, 'abort')).toEqual([]);
  expect(read).toHaveBeenCalledTimes(1);
});
