// The adaptive limit in the real scheduler, against models of services, in virtual time.

import { describe, expect, it } from 'vitest';
import { LIMIT_MIN } from '../../../../src/engine/targets/adaptive-limit.ts';
import { seededRandom } from '../../../support/scheduler-clock.ts';
import type { AnswerPlan } from '../../../support/scheduler-node.ts';
import { at, Leader, S1 } from './leader.ts';

const BUSY = { kind: 'unknown', detail: 'POST /a answered 503; only 200 means done' } as const;
const TIMEOUT = { kind: 'hang', detail: 'POST /a did not answer within 3000 ms' } as const;
const BROKEN = { kind: 'unknown', detail: 'POST /a answered 500; only 200 means done' } as const;
const TICK_MS = 50;

/** An open loop. `model` is given the calls that the service has at the moment, with this one. */
class Load {
  readonly node: Leader;
  readonly #paths: readonly string[];
  #count = 0;
  successCount = 0;
  failureCount = 0;

  constructor(model: (running: number) => AnswerPlan, paths = ['/a'], config = {}) {
    const node = new Leader({ releasePerSecond: 500, ...config });
    this.node = node;
    this.#paths = paths;
    const random = seededRandom(3);
    let running = 0;
    node.caller.answer = () => {
      running += 1;
      const given = model(running);
      const isSuccess = given.kind === 'success';
      const afterMs = (given.afterMs ?? 1) * (0.8 + 0.4 * random.next());
      node.clock.after(given.kind === 'hang' ? 3_000 : afterMs, () => {
        running -= 1;
        if (isSuccess) this.successCount += 1;
        else this.failureCount += 1;
      });
      return { ...given, afterMs };
    };
  }

  /** Returns the successes per second. */
  async offer(perSecond: number, seconds: number): Promise<number> {
    const before = this.successCount;
    for (let tick = 0; tick < (1_000 * seconds) / TICK_MS; tick += 1) {
      for (let n = 0; n < (perSecond * TICK_MS) / 1_000; n += 1) {
        this.#count += 1;
        const path = this.#paths[this.#count % this.#paths.length]!;
        this.node.sagas(`g${this.#count}-`, 1, at(path));
      }
      await this.node.clock.advance(TICK_MS);
    }
    return (this.successCount - before) / seconds;
  }

  get limits(): number[] {
    return this.node.scheduler.throttle.queues.get(S1)!.routes.all.map((one) => one.adaptive.limit);
  }
}

const taking = (afterMs: number): AnswerPlan => ({ kind: 'success', afterMs });

describe('a healthy service', () => {
  it('gets all the concurrency that its traffic needs, at once', async () => {
    const { node } = new Load(() => taking(2_000));
    node.sagas('g', 5_000);
    await node.clock.advance(1);
    expect(node.caller.inflightCount).toBe(5_000);
  });

  it.each([
    ['2 % of 503', BUSY, 0.02],
    ['30 % of errors that are no overload', BROKEN, 0.3],
  ])('is not held back by %s', async (_, error, share) => {
    const random = seededRandom(1);
    const load = new Load(() => (random.next() < share ? error : taking(1_000)));
    await load.offer(200, 20);
    expect(load.node.targets.stats().heldBackCount).toBe(0);
    expect(load.limits[0]).toBe(Number.POSITIVE_INFINITY);
  });

  it('is not held back by transactions that always hang, and neither are its polls and retries', async () => {
    const node = new Leader();
    const once = new Set<string>();
    node.caller.answer = ({ gid }) => {
      const isFirst = once.size < once.add(gid).size;
      if (gid.startsWith('poll') && isFirst) return { kind: 'ongoing' };
      return gid.startsWith('bad') || (gid.startsWith('flaky') && isFirst) ? TIMEOUT : taking(100);
    };
    const statusOf = (gid: string) => node.committedNow(gid)?.state.status;
    node.sagas('bad', 300);
    await node.clock.advance(20_000);
    node.sagas('poll', 1);
    node.sagas('flaky', 1);
    for (let second = 0; second < 60; second += 1) {
      node.sagas(`good${second}-`, 2);
      await node.clock.advance(500);
      expect([statusOf(`good${second}-0`), statusOf(`good${second}-1`)]).toEqual([
        'succeed',
        'succeed',
      ]);
      if (second === 25) expect(statusOf('poll0')).toBe('succeed');
      await node.clock.advance(500);
    }
    for (let second = 0; second < 30; second += 1) {
      node.sagas(`more${second}-`, 40);
      await node.clock.advance(1_000);
    }
    expect([statusOf('flaky0'), statusOf('more28-39')]).toEqual(['succeed', 'succeed']);
  });

  it.each([
    ['503', BUSY],
    ['timeouts', TIMEOUT],
  ])('catches up soon after five seconds of %s, and loses its limit', async (_, error) => {
    let isOut = false;
    const load = new Load(() => (isOut ? error : taking(200)));
    await load.offer(200, 2);
    isOut = true;
    await load.offer(200, 5);
    expect(load.limits[0]).toBeLessThan(200);
    isOut = false;
    await load.offer(200, 8);
    expect(load.node.scheduler.throttle.queues.get(S1)!.routes.all[0]!.held.size).toBe(0);
    await load.node.clock.advance(120_000);
    await load.offer(20, 1);
    expect(load.limits[0]).toBe(Number.POSITIVE_INFINITY);
  });
});

describe('a route that hangs for a crowd', () => {
  const CROWD = 2_000;
  const RELEASE_PER_SECOND = 100;

  /** Runs until the first lift of the limit has released 90 retries in a second. */
  async function lifted() {
    const node = new Leader({ releasePerSecond: RELEASE_PER_SECOND });
    const service = { gids: [] as string[], plan: TIMEOUT as AnswerPlan };
    node.caller.answer = ({ gid }) => {
      service.gids.push(gid);
      return service.plan;
    };
    const nextSecond = async () => {
      service.gids = [];
      await node.clock.advance(1_000);
      return service.gids;
    };
    node.sagas('g', CROWD);
    await node.clock.advance(1);
    const limit = () =>
      node.scheduler.throttle.queues.get(S1)!.routes.all[0]!.retries?.adaptive.limit;
    while (limit() !== LIMIT_MIN) await nextSecond();
    let released = await nextSecond();
    while (released.length < 0.9 * RELEASE_PER_SECOND) released = await nextSecond();
    return { service, nextSecond, limit, released };
  }

  it('gets each queued retry once, at the release rate, and then the least limit again', async () => {
    const { nextSecond, limit, released } = await lifted();
    const seconds = [released];
    while (limit() !== LIMIT_MIN) seconds.push(await nextSecond());
    expect(Math.max(...seconds.map(({ length }) => length))).toBeLessThan(3 * RELEASE_PER_SECOND);
    expect(new Set(seconds.flat()).size).toBeGreaterThan(0.5 * CROWD);
  });

  it('is limited again during the release, if it fails after a success', async () => {
    const { service, nextSecond, limit } = await lifted();
    service.plan = taking(10);
    await nextSecond();
    service.plan = BUSY;
    for (let second = 0; second < 5 && limit() === Infinity; second += 1) await nextSecond();
    expect(limit()).toBeLessThan(RELEASE_PER_SECOND);
  });
});

describe('a service that collapses above 50 calls, offered three times its capacity', () => {
  const CAPACITY = 100;
  const rejecting = (running: number) => (running > 50 ? BUSY : taking(500));
  const hanging = (running: number) => (running > 50 ? TIMEOUT : taking(500));

  it.each([
    ['rejects', 1, rejecting],
    ['rejects', 3, rejecting],
    ['hangs', 1, hanging],
    ['hangs', 3, hanging],
  ])('completes 0.8 of it if it %s, with %i routes', async (_, routeCount, model) => {
    const load = new Load(model, ['/a', '/b', '/c'].slice(0, routeCount));
    await load.offer(3 * CAPACITY, 20);
    const { failureCount } = load;
    const rate = await load.offer(3 * CAPACITY, 30);
    expect(rate).toBeGreaterThanOrEqual(0.8 * CAPACITY);
    expect(load.failureCount - failureCount).toBeLessThan(0.1 * 30 * rate);
  });

  it('is overrun if the limit is turned off', async () => {
    const load = new Load(hanging, ['/a'], { adaptiveConcurrency: false });
    await load.offer(3 * CAPACITY, 5);
    expect(await load.offer(3 * CAPACITY, 5)).toBe(0);
  });
});
