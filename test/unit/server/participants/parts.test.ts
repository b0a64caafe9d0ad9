// The pure and the timed parts: URLs, the transport rule, the deadline wheel.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { CallOutcome, ParticipantCaller } from '../../../../src/engine/targets/index.ts';
import { transportOf } from '../../../../src/engine/transaction/index.ts';
import { Deadlines } from '../../../../src/server/participants/deadlines.ts';
import { CallHeaders } from '../../../../src/server/participants/http/call-headers.ts';
import {
  CallUrlCache,
  escapeQuery,
  parseCallUrl,
} from '../../../../src/server/participants/http/call-url.ts';
import { ProtocolCaller } from '../../../../src/server/participants/index.ts';
import { ManualClock } from '../../../support/scheduler-clock.ts';
import { branchCall, callOnce } from '../../../support/scheduler-http.ts';

describe('the transport rule (docs/internals/protocol.md §4.1)', () => {
  it.each([
    ['http', 'http://a/b', 'http'],
    ['http', 'a/b', 'http'],
    ['grpc', 'https://a/b', 'http'],
    ['grpc', 'a:80/busi.Busi/In', 'grpc'],
    ['json-rpc', 'http://a/b?method=in', 'json-rpc'],
    ['json-rpc', 'http://a/b', 'http'],
    ['json-rpc', 'a/b', 'grpc'],
  ] as const)('%s and %s is %s', (protocol, url, transport) => {
    expect(transportOf(protocol, url)).toBe(transport);
  });

  it('hands the call to the transport', async () => {
    const outcome: CallOutcome = { kind: 'success', detail: '', durationMs: 1 };
    const http: ParticipantCaller = {
      call: (_call, _mayWrite, done) => done(outcome),
      targets: () => [],
      close: async () => undefined,
    };
    const other: ParticipantCaller = {
      ...http,
      call: () => {
        throw new Error('another transport was asked');
      },
    };
    const caller = new ProtocolCaller({ http, grpc: other, 'json-rpc': other });
    expect(await callOnce(caller, branchCall('http://a'))).toBe(outcome);
    // 3.4: a transaction of gRPC may mix in URLs of HTTP.
    expect(await callOnce(caller, branchCall('http://a', { protocol: 'grpc' }))).toBe(outcome);
  });
});

it('headers are prepared once for all transactions that have none of their own', () => {
  const headers = new CallHeaders('assent/test');
  expect(headers.of({})).toBe(headers.of({}));
  expect(headers.of({ a: 'b' })).toEqual([...headers.of({}), 'a', 'b']);
});

describe('branch URLs', () => {
  it('inside a container, the first loopback names mean its host', () => {
    const parsed = parseCallUrl('http://localhost:80/127.0.0.1/localhost', true);
    expect(parsed).toMatchObject({
      origin: 'http://host.docker.internal',
      prefix: '/host.docker.internal/localhost?',
    });
  });

  it('are remembered up to a bound', () => {
    const cache = new CallUrlCache(2, false);
    const first = cache.get('http://a/1');
    expect(cache.get('http://a/1')).toBe(first);
    cache.get('http://a/2');
    cache.get('http://a/3');
    expect(cache.size).toBe(2);
  });

  it('query values survive escaping, whatever they are', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'grapheme' }), (text) => {
        const escaped = escapeQuery(text);
        expect(new URLSearchParams(`a=${escaped}`).get('a')).toBe(text);
        expect(escaped).toMatch(/^[A-Za-z0-9_.~+%-]*$/);
      }),
    );
    expect(escapeQuery('\ud800')).toBe('%EF%BF%BD');
  });
});

describe('deadlines', () => {
  it('are never early, at most one slot late, and share one timer', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(
          fc.record({
            afterMs: fc.integer({ min: 0, max: 400 }),
            delayMs: fc.integer({ min: 0, max: 30_000 }),
            removed: fc.boolean(),
          }),
          { maxLength: 40 },
        ),
        async (plan) => {
          const clock = new ManualClock(12_345.5);
          const deadlines = new Deadlines(clock);
          const late: number[] = [];
          let expected = 0;
          for (const { afterMs, delayMs, removed } of plan) {
            await clock.advance(afterMs);
            const atMs = clock.nowMs + delayMs;
            const deadline = deadlines.add(delayMs, () => late.push(clock.nowMs - atMs));
            if (removed) {
              deadlines.remove(deadline);
            } else {
              expected += 1;
            }
            expect(clock.timerCount).toBeLessThanOrEqual(1);
          }
          await clock.advance(31_000);
          expect(late).toHaveLength(expected);
          expect(Math.min(...late, 0)).toBeGreaterThanOrEqual(0);
          expect(Math.max(...late, 0)).toBeLessThanOrEqual(10);
          expect(deadlines.size).toBe(0);
          expect(clock.timerCount).toBe(0);
        },
      ),
      { numRuns: 50 },
    );
  });

  it('still run when others of the same moment are removed out of order', async () => {
    const clock = new ManualClock();
    const deadlines = new Deadlines(clock);
    const ended: number[] = [];
    const all = [0, 1, 2, 3, 4].map((number) => deadlines.add(1000, () => ended.push(number)));
    for (const number of [0, 4, 1]) deadlines.remove(all[number]!);
    await clock.advance(1100);
    expect(ended.sort()).toEqual([2, 3]);
    expect([deadlines.size, clock.timerCount]).toEqual([0, 0]);
  });

  it('ends a few calls at a time when many reach their limit together', async () => {
    const clock = new ManualClock();
    const deadlines = new Deadlines(clock);
    const ended: number[] = [];
    const all = Array.from({ length: 100 }, (_, number) =>
      deadlines.add(1000, () => {
        clock.nowMs += 1;
        ended.push(number);
      }),
    );
    await clock.advance(1005);
    let mostInOneTurn = 0;
    let before = 0;
    while (clock.timerCount > 0) {
      await clock.advance(1);
      if (before === 0 && ended.length > 0)
        for (const late of all.slice(90)) deadlines.remove(late);
      mostInOneTurn = Math.max(mostInOneTurn, ended.length - before);
      before = ended.length;
    }
    expect(ended).toEqual(Array.from({ length: 90 }, (_, number) => number));
    expect(mostInOneTurn).toBeLessThan(10);
  });

  it('gives a wave of timeouts a fifth of the time, until they are two seconds late', async () => {
    const clock = new ManualClock();
    const deadlines = new Deadlines(clock);
    const lateMs: number[] = [];
    const atMs = clock.nowMs + 1000;
    for (let count = 0; count < 1000; count += 1)
      deadlines.add(1000, () => {
        clock.nowMs += 1;
        lateMs.push(clock.nowMs - atMs);
      });
    while (clock.timerCount > 0) await clock.advance(1);
    expect(lateMs.filter((ms) => ms < 2000).length).toBeLessThanOrEqual(400);
    expect(lateMs).toHaveLength(1000);
    expect(lateMs.at(-1)).toBeLessThan(3300);
  });
});
