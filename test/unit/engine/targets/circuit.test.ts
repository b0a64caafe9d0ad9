// The circuit breaker, alone and in the real scheduler on a manual clock.

import { expect, it } from 'vitest';
import { Circuit } from '../../../../src/engine/targets/circuit.ts';
import { Leader } from './leader.ts';

const LIMITS = { circuitFailuresMax: 3, circuitDelayMsMin: 100, circuitDelayMsMax: 1_000 };
const closed = (over = {}) => new Circuit({ ...LIMITS, ...over }, () => 0, null);

it('opens at the limit, and a success in between starts the count anew', () => {
  const circuit = closed();
  circuit.failedToConnect(0, 1);
  circuit.failedToConnect(0, 1);
  circuit.reached(0);
  circuit.failedToConnect(0, 1);
  circuit.failedToConnect(0, 1);
  expect(circuit.state).toBe('closed');
  circuit.failedToConnect(0, 1);
  expect(circuit.state).toBe('open');
});

it('lets one probe through, and doubles the delay only for probes, up to the cap', () => {
  const circuit = closed({ circuitFailuresMax: 1 });
  const waitsMs = [];
  for (let count = 0; count < 6; count += 1) {
    circuit.failedToConnect(0, 1);
    circuit.failedToConnect(0, 1);
    waitsMs.push(circuit.waitMs(0));
    circuit.callStarted(0);
    expect([circuit.state, circuit.waitMs(1e9)]).toEqual(['halfOpen', Infinity]);
  }
  expect(waitsMs).toEqual([100, 200, 400, 800, 1_000, 1_000]);
});

it('waits at least half of the delay, whatever the jitter', () => {
  const circuit = closed({ circuitFailuresMax: 1 });
  circuit.failedToConnect(0, 0);
  expect(circuit.waitMs(0)).toBe(50);
});

it('probes again when a probe was withdrawn', () => {
  const circuit = closed({ circuitFailuresMax: 1 });
  circuit.failedToConnect(0, 1);
  circuit.callStarted(100);
  circuit.callWithdrawn();
  expect(circuit.waitMs(100)).toBe(0);
});

it('TH1: costs no attempt of the calls that wait for a connection when it opens', async () => {
  const node = new Leader();
  node.caller.answer = () => ({ kind: 'unreachable', queueMs: node.caller.askedCount });
  node.sagas('g', 40);
  await node.clock.advance(200);
  const attemptsOf = (at: number) => node.committedNow(`g${at}`)?.state.branches[1]?.attemptCount;
  expect(Array.from({ length: 40 }, (_, at) => attemptsOf(at)).filter(Boolean)).toHaveLength(5);
  expect(node.targets.openCircuits()).toMatchObject([{ circuit: 'open', inflight: 0, queued: 35 }]);
  node.caller.answer = () => ({ kind: 'success' });
  await node.clock.advance(30_000);
  expect([node.called.length, node.targets.openCircuits()]).toEqual([40, []]);
});

it('closes as soon as a probe has its connection, however long the response takes', async () => {
  const node = new Leader({ circuitFailuresMax: 1 });
  node.caller.answer = () => ({ kind: 'unreachable' });
  node.sagas('first', 1);
  await node.clock.advance(10);
  node.caller.answer = () => ({ kind: 'success', afterMs: 2_900 });
  node.sagas('g', 5);
  await node.clock.advance(100);
  expect(node.called).toEqual([]);
  await node.clock.advance(1_000);
  expect([node.caller.inflightCount, node.targets.openCircuits()]).toEqual([5, []]);
});

it('keeps the start of an outage that was interrupted for less than a second', () => {
  const circuit = closed({ circuitFailuresMax: 1 });
  circuit.failedToConnect(5_000, 1);
  circuit.reached(6_000);
  circuit.failedToConnect(6_999, 1);
  expect(circuit.sinceMs).toBe(5_000);
  circuit.reached(8_000);
  circuit.failedToConnect(9_000, 1);
  expect(circuit.sinceMs).toBe(9_000);
});

it('opens for connections that break before their request, and outlasts an unsent probe', async () => {
  const node = new Leader({ circuitFailuresMax: 1 });
  node.caller.answer = () => ({ kind: 'unreachable', errorKind: 'connection_lost' });
  node.sagas('g', 1);
  await node.clock.advance(10);
  expect(node.targets.openCircuits()).toHaveLength(1);
  node.caller.answer = () =>
    node.caller.askedCount <= 2 ? { kind: 'notSent', reason: 'queueFull' } : { kind: 'success' };
  await node.clock.advance(30_000);
  expect([node.caller.askedCount, node.called, node.targets.openCircuits()]).toEqual([
    3,
    ['g0'],
    [],
  ]);
});

it.each(['egress_denied', 'invalid_call', 'no_access_token'])(
  'stays open, and probes again, after a probe that never left this node: %s',
  async (errorKind) => {
    const node = new Leader({ circuitFailuresMax: 1 });
    node.caller.answer = () => ({ kind: 'unreachable' });
    node.sagas('first', 1);
    await node.clock.advance(10);
    node.caller.answer = () => ({ kind: 'unreachable', errorKind });
    node.sagas('g', 5);
    await node.clock.advance(4_000);
    expect(node.caller.askedCount).toBeGreaterThan(2);
    expect(node.targets.openCircuits()).toHaveLength(1);
  },
);

it.each([
  ['responds badly', { kind: 'unknown', detail: 'POST /x answered 500; only 200' }],
  ['never responds', { kind: 'hang' }],
  ['redirects to one that is down', { kind: 'unreachable', delivery: 'indirect' }],
] as const)('stays closed for a service that %s', async (_what, plan) => {
  const node = new Leader({ circuitFailuresMax: 1 });
  node.caller.answer = () => plan;
  node.sagas('g', 5);
  await node.clock.advance(4_000);
  expect([node.caller.askedCount, node.targets.openCircuits()]).toEqual([5, []]);
});
