// What a route does with its queued calls when an adaptive limit is lifted without a success.

import { describe, expect, it } from 'vitest';
import { type CallResult, LIMIT_MIN } from '../../../../src/engine/targets/adaptive-limit.ts';
import { RouteQueue } from '../../../../src/engine/targets/route-queue.ts';
import { SAMPLE_CALLS_MIN } from '../../../../src/engine/targets/sample.ts';

const TIMEOUT = { errorKind: 'timeout', durationMs: 3_000 };
const SUCCESS = { errorKind: undefined, durationMs: 10 };
const HOUR_MS = 3_600_000;

type Kind = 'firstAttempts' | 'retries';

/** Calls of this kind have failed until their limit was lifted. One call of each kind is queued. */
function liftedBy(kind: Kind) {
  const firstAttempts = new RouteQueue(null, '/a', []);
  const retries = new RouteQueue(null, '/a', [], firstAttempts);
  firstAttempts.retries = retries;
  const queues = { firstAttempts, retries };
  let nowMs = 0;
  const call = (of: Kind, result: CallResult | undefined): void =>
    queues[of].ended(queues[of].began(), result, nowMs);
  /** Returns the limit after one sample's worth of timeouts. */
  const failSample = (of: Kind): number => {
    for (let n = 0; n < SAMPLE_CALLS_MIN; n += 1) call(of, TIMEOUT);
    return queues[of].adaptive.limit;
  };
  expect(failSample(kind)).toBe(LIMIT_MIN);
  firstAttempts.limitQueue.add('new');
  retries.limitQueue.add('queued');
  nowMs += HOUR_MS;
  call(kind, TIMEOUT);
  expect(queues[kind].adaptive.limit).toBe(Infinity);
  return { firstAttempts, retries, call, failSample };
}

describe.each(['firstAttempts', 'retries'] as const)('the lift of the limit of %s', (kind) => {
  it('puts the queued retries under the release rate, and no first attempt', () => {
    const { firstAttempts, retries } = liftedBy(kind);
    expect([retries.backlog.has('queued'), firstAttempts.backlog.size]).toEqual([true, 0]);
    expect([retries.isProbing, firstAttempts.isProbing]).toEqual([true, false]);
  });

  it.each([
    ['an error', TIMEOUT],
    ['a success', SUCCESS],
  ])('does not do so with a retry that is queued later, after %s', (_, result) => {
    const { retries, call } = liftedBy(kind);
    retries.limitQueue.add('later');
    call(kind, result);
    expect(retries.backlog.has('later')).toBe(false);
  });
});

describe('while its retries are released, a route', () => {
  it.each([
    ['a timeout', TIMEOUT],
    ['an error that is no overload', { errorKind: 'http_500', durationMs: 10 }],
    ['a call without a result', undefined],
  ])('does not limit them after %s', (_, result) => {
    const { call, failSample } = liftedBy('retries');
    call('retries', result);
    expect(failSample('retries')).toBe(Infinity);
  });

  it.each(['firstAttempts', 'retries'] as const)('limits them after a success of %s', (kind) => {
    const { call, failSample } = liftedBy('retries');
    call(kind, SUCCESS);
    expect(failSample('retries')).toBe(LIMIT_MIN);
  });

  it('limits them once each has had its turn', () => {
    const { retries, failSample } = liftedBy('retries');
    retries.reserve(retries.backlog);
    expect(failSample('retries')).toBe(LIMIT_MIN);
  });

  it('still limits its first attempts', () => {
    expect(liftedBy('retries').failSample('firstAttempts')).toBe(LIMIT_MIN);
  });
});
