// Pages of large values: read in slices, ended by their bytes, and together complete.

import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../../src/base/ports.ts';
import { StateQueries } from '../../../../src/engine/queries/lists.ts';
import type { Key, StateReader } from '../../../../src/engine/state/index.ts';
import { REAL_CLOCK } from '../../../support/real-clock.ts';
import { Replica, sagaInput } from '../machine/fixtures.ts';

const KIB = 1024;
const EVERYTHING = {
  status: undefined,
  type: undefined,
  createdFromMs: undefined,
  createdToMs: undefined,
};

/** What is held at once: bytes that were read, since the last page was given out. */
function reading(replica: Replica, clock: Pick<Clock, 'monotonicMs' | 'after'> = REAL_CLOCK) {
  const held = { bytes: 0 };
  const count = (value: Uint8Array | undefined): Uint8Array | undefined => {
    held.bytes += value?.length ?? 0;
    return value;
  };
  const { state } = replica;
  const reader: StateReader = {
    get: (key) => Promise.resolve(count(state.values.get(key))),
    range: (range) =>
      Promise.resolve(
        state.keys(range).map((key): [Key, Uint8Array] => {
          return [key, count(state.values.get(key)) ?? new Uint8Array()];
        }),
      ),
  };
  return { queries: new StateQueries(() => reader, clock), held };
}

describe('a page of large values', () => {
  it('ends early, and a scan still sees every transaction once', async () => {
    const replica = new Replica();
    for (let at = 0; at < 60; at += 1) {
      replica.nowMs += at % 3;
      // Small ones in front must not make room for many large ones at once.
      const customData = JSON.stringify({ x: 'x'.repeat(at < 30 ? 100 * KIB : 10) });
      replica.submit(sagaInput(`g${at}`, 1, { customData }));
    }
    const { queries, held } = reading(replica);
    const seen: string[] = [];
    let [position, pages] = ['', 0];
    do {
      held.bytes = 0;
      const filter = { ...EVERYTHING, position, limit: 50, bytesMax: 200 * KIB };
      const page = await queries.list(filter);
      seen.push(...(page?.transactions ?? []).map(({ state }) => state.gid));
      position = page?.nextPosition ?? '';
      pages += 1;
      expect(held.bytes).toBeLessThan(2 * 1024 * KIB);
    } while (position !== '');
    expect(pages).toBeGreaterThan(10);
    expect(seen).toHaveLength(60);
    expect(new Set(seen).size).toBe(60);
  });

  it('does the same with topics', async () => {
    const replica = new Replica();
    const remark = 'r'.repeat(200);
    for (let topic = 0; topic < 12; topic += 1) {
      for (let at = 0; at < 20; at += 1) {
        const url = `http://subscriber/${at}`;
        replica.operate({ kind: 'subscribe', topic: `t${topic}`, url, remark });
      }
    }
    const { queries } = reading(replica);
    const seen: string[] = [];
    let position = '';
    do {
      const filter = { name: '', position, limit: 10, bytesMax: 10 * KIB };
      const page = await queries.topics(filter);
      expect(page?.topics.length).toBeLessThanOrEqual(4);
      seen.push(...(page?.topics ?? []).map(({ name }) => name));
      position = page?.nextPosition ?? '';
    } while (position !== '');
    expect(new Set(seen).size).toBe(12);
    expect(seen).toHaveLength(12);
  });
});

describe('many pages at once', () => {
  it('take turns, although all that they need is in memory', async () => {
    const replica = new Replica();
    for (let at = 0; at < 100; at += 1) replica.submit(sagaInput(`g${at}`, 1));
    const deferred: (() => void)[] = [];
    let nowMs = 0;
    // Time passes with the work.
    const clock = {
      monotonicMs: () => (nowMs += 1),
      after: (_delayMs: number, run: () => void) => {
        deferred.push(run);
        return () => undefined;
      },
    };
    const { queries, held } = reading(replica, clock);
    const filter = { ...EVERYTHING, position: '', limit: 100, bytesMax: 1024 * KIB };
    const pages = Array.from({ length: 6 }, () => queries.list(filter));
    await turn();
    held.bytes = 0;
    let [longestTurn, turns] = [0, 0];
    while (deferred.length > 0) {
      for (const run of deferred.splice(0)) run();
      await turn();
      longestTurn = Math.max(longestTurn, held.bytes);
      held.bytes = 0;
      turns += 1;
    }
    expect((await Promise.all(pages)).map((page) => page?.transactions.length)).toEqual(
      pages.map(() => 100),
    );
    expect(turns).toBeGreaterThan(20);
    expect(longestTurn).toBeLessThan(32 * KIB);
  });
});

/** Everything that needs no other turn of the event loop is done. */
function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
