// Admission control on a model of an event loop.

import { describe, expect, it } from 'vitest';
import { CAPACITY, LENGTH_MAX, node, WAIT_MS_MAX } from './event-loop-model.ts';

const REFUSAL_MS = 0.04;

describe('an overload', () => {
  it.each([1.05, 1.3, 2, 3, 10])(
    'of %f times the capacity is shed, and what is admitted is fast',
    (factor) => {
      const { offer, queue, turnsMs } = node();
      offer(8 + 4 / (factor - 1), { flood: factor * CAPACITY });
      turnsMs.length = 0;
      const admitted = offer(10, { flood: factor * CAPACITY }).filter(({ isShed }) => !isShed);
      expect(admitted.length).toBeGreaterThan(0.95 * 10 * CAPACITY);
      expect(admitted.filter(({ waitedMs }) => waitedMs > 150)).toEqual([]);
      expect(Math.max(...turnsMs)).toBeLessThan(25);
      expect(queue.status().isShedding).toBe(true);
    },
  );

  it.each([
    [false, CAPACITY],
    [true, CAPACITY],
    [true, CAPACITY / 2],
  ])(
    'keeps its goodput in a retry storm, whose refusals make every turn long (AQ5, early: %s, at %i a second)',
    (shedsEarly, capacity) => {
      const [CLIENTS, SAGA_MS] = [5_000, 2_500];
      const { clock, offer, arrive, turn, ended, turnsMs } = node(
        shedsEarly,
        REFUSAL_MS,
        () => capacity,
      );
      offer(15, { '': 3 * capacity });
      ended.length = 0;
      let dueMs = Array.from({ length: CLIENTS }, () => 0);
      let admittedCount = 0;
      const endMs = clock.monotonicMs() + 20_000;
      while (clock.monotonicMs() < endMs) {
        const nowMs = clock.monotonicMs();
        const later = dueMs.filter((atMs) => atMs > nowMs);
        for (let count = later.length; count < dueMs.length; count += 1) arrive();
        dueMs = later;
        for (const { isShed } of ended.splice(0)) {
          dueMs.push(isShed ? nowMs : nowMs + SAGA_MS);
          if (!isShed) admittedCount += 1;
        }
        turn();
      }
      expect(admittedCount / 20).toBeGreaterThan(0.8 * capacity);
      expect(Math.max(...turnsMs)).toBeLessThan(400);
    },
  );

  it('of ten times the capacity is no retry storm, even with a long turn now and then', () => {
    const { offer, freeze } = node(true, REFUSAL_MS);
    const rates = { flood: 10 * CAPACITY };
    offer(15, rates);
    const admitted = [1, 2, 3, 4].flatMap(() => {
      freeze(60);
      return offer(2, rates).filter(({ isShed }) => !isShed);
    });
    expect(admitted.length).toBeGreaterThan(1_000);
    expect(admitted.filter(({ waitedMs }) => waitedMs > 400)).toEqual([]);
  });

  it('is noticed although the queue shrinks now and then', () => {
    const { offer, queue } = node();
    for (let cycle = 0; cycle < 30; cycle += 1) {
      offer(0.4, { a: 1.6 * CAPACITY });
      offer(0.3, { a: 0.8 * CAPACITY });
    }
    expect(queue.status().isShedding).toBe(true);
  });

  it("does not shed another client's request after a long turn (AQ2)", () => {
    const { offer, arrive, freeze, turn, ended } = node();
    offer(15, { flood: 3 * CAPACITY });
    arrive('shop');
    freeze(300);
    turn();
    expect(ended.filter(({ client }) => client === 'shop')).toMatchObject([{ isShed: false }]);
  });

  it("has the delay of its oldest request, whatever another client's is", () => {
    const { arrive, freeze, turn, clock, queue } = node();
    for (let count = 0; count < CAPACITY; count += 1) arrive('flood');
    freeze(500);
    turn();
    arrive('shop');
    expect(queue.status().delayMs).toBe(clock.monotonicMs());
  });

  it('goes on while the excess is shed before the queue', () => {
    const { offer } = node(true);
    offer(15, { flood: 3 * CAPACITY });
    const admitted = offer(10, { flood: 3 * CAPACITY }).filter(({ isShed }) => !isShed);
    expect(admitted.filter(({ waitedMs }) => waitedMs > 150)).toEqual([]);
  });

  it('ends with the load, so that the next burst is absorbed', () => {
    const { offer, arrive, queue } = node();
    offer(15, { flood: 3 * CAPACITY });
    offer(3, {});
    expect(queue.status()).toMatchObject({ queued: 0, isShedding: false });
    for (let count = 0; count < CAPACITY; count += 1) arrive();
    expect(offer(2, {}).filter(({ isShed }) => isShed)).toEqual([]);
  });

  it.each([0.5, 1, 1.5])('is not prolonged by a small burst every %f s', (seconds) => {
    const { offer, arrive, queue } = node();
    const shedOfBurst = () => {
      const before = queue.status().shedCount;
      for (let count = 0; count < CAPACITY / 10; count += 1) arrive();
      offer(seconds, { shop: CAPACITY / 10 });
      return queue.status().shedCount - before;
    };
    offer(15, { flood: 3 * CAPACITY });
    expect(Array.from({ length: 10 }, shedOfBurst).slice(-3)).toEqual([0, 0, 0]);
  });

  it('goes on although its clients pause now and then', () => {
    const { offer } = node();
    offer(15, { flood: 3 * CAPACITY });
    const ended = [0.4, 1, 0.4].flatMap((seconds) => {
      offer(seconds, {});
      return offer(1, { flood: 3 * CAPACITY });
    });
    expect(ended.filter(({ waitedMs }) => waitedMs > 150)).toEqual([]);
  });

  it.each([
    [1.5, 5, 13],
    [1.5, 5, 10],
    [1.3, 6, 12],
    [2, 2.8, 7],
  ])(
    'is not prolonged by bursts of %f times the capacity for %f s in %i s',
    (times, on, period) => {
      const { offer } = node(false, 0, () => 500);
      offer(10, { flood: 1_000 });
      offer(3, {});
      const shedCounts = Array.from({ length: 10 }, () => {
        const ended = [...offer(on, { shop: times * 500 }), ...offer(period - on, {})];
        return ended.filter(({ isShed }) => isShed).length;
      });
      expect(shedCounts.slice(-5)).toEqual([0, 0, 0, 0, 0]);
    },
  );

  it.each([0.3, 0.5, 0.7])(
    'is not prolonged by bursts on a base load of %f that queues briefly every second',
    (base) => {
      const { offer, arrive, queue } = node(false, 0, () => 500);
      const shedOfPeriod = () => {
        const before = queue.status().shedCount;
        offer(1.5, { shop: 1_000 });
        for (let second = 0; second < 9; second += 1) {
          for (let count = 0; count < 30; count += 1) arrive('shop');
          offer(1, { shop: base * 500 - 30 });
        }
        return queue.status().shedCount - before;
      };
      expect(Array.from({ length: 3 }, shedOfPeriod)).toEqual([0, 0, 0]);
      offer(10, { flood: 1_000 });
      expect(Array.from({ length: 10 }, shedOfPeriod).slice(-5)).toEqual([0, 0, 0, 0, 0]);
    },
  );

  // On a slow node, even the short queue delays long enough to look like a backlog.
  it.each([10, 10.25, 10.5, 11, 12, 15, 15.5, 16])(
    'is not prolonged on a slow node by a long burst every %f s',
    (seconds) => {
      const { offer, queue, freeze, turn, clock } = node(true, 0, () => 100);
      const shedOfPeriod = () => {
        const [before, startMs] = [queue.status().shedCount, clock.monotonicMs()];
        offer(5, { shop: 150 });
        while (clock.monotonicMs() < startMs + 1_000 * seconds) {
          if (queue.status().queued === 0) freeze(10);
          turn();
        }
        return queue.status().shedCount - before;
      };
      expect(Array.from({ length: 3 }, shedOfPeriod)).toEqual([0, 0, 0]);
      offer(10, { flood: 200 });
      offer(seconds - 5, {});
      expect(Array.from({ length: 10 }, shedOfPeriod).slice(-5)).toEqual([0, 0, 0, 0, 0]);
    },
  );

  it.each([1, 6])('has the backlog of %i clients refused over a few turns (AQ4)', (clients) => {
    const { arrive, turn, queue } = node();
    for (let count = 0; count < LENGTH_MAX; count += 1) arrive(String(count % clients));
    queue.leaderIsShedding();
    turn();
    expect(queue.status().shedCount).toBeLessThan(LENGTH_MAX / 5);
    for (let count = 0; count < 12; count += 1) turn();
    expect(queue.status().queued).toBe(0);
  });

  it('sheds only the client that causes it (AQ2)', () => {
    const others = node()
      .offer(20, { flood: 5 * CAPACITY, shop: 0.3 * CAPACITY })
      .filter(({ client }) => client === 'shop');
    expect(others.length).toBeGreaterThan(5.9 * CAPACITY);
    expect(others.filter(({ isShed, waitedMs }) => isShed || waitedMs > 100)).toEqual([]);
  });
});

describe('the signs of a retry storm (AQ5)', () => {
  type Turn = readonly [turnMs: number, arrivedCount: number];
  const STORMY: Turn = [70, 600];
  const times = (count: number, turn: Turn) => Array.from({ length: count }, () => turn);
  /** Long enough to lower the limit, and no storm. */
  const TO_LEAST_LIMIT = times(10, [50, 100]);

  function isSheddingAfter(at: ReturnType<typeof node>, turns: readonly Turn[]): boolean {
    for (const [turnMs, arrivedCount] of turns) {
      for (let count = 0; count < arrivedCount; count += 1) at.arrive();
      at.freeze(turnMs);
      at.turn();
    }
    return at.queue.status().isShedding;
  }

  function overloaded() {
    const at = node();
    at.offer(15, { '': 3 * CAPACITY });
    return at;
  }

  it('end the shedding in the twelfth turn', () => {
    const at = overloaded();
    expect(isSheddingAfter(at, [...TO_LEAST_LIMIT, ...times(11, STORMY)])).toBe(true);
    expect(isSheddingAfter(at, [STORMY])).toBe(false);
  });

  it.each<[string, Turn[]]>([
    ['while the limit can still fall', times(15, STORMY)],
    ['in long turns with fewer refusals', [...TO_LEAST_LIMIT, ...times(12, [70, 400])]],
    ['in shorter turns with as many refusals', [...TO_LEAST_LIMIT, ...times(12, [50, 600])]],
    ['if another turn comes between', [...TO_LEAST_LIMIT, ...times(11, STORMY), [50, 100], STORMY]],
  ])('are not there %s', (_, turns) => {
    expect(isSheddingAfter(overloaded(), turns)).toBe(true);
  });

  it('discard the backlog that began the shedding, so that the retries are absorbed', () => {
    const at = node();
    expect(times(200, STORMY).some((turn) => isSheddingAfter(at, [turn]))).toBe(true);
    expect(isSheddingAfter(at, times(12, STORMY))).toBe(false);
    expect(isSheddingAfter(at, [STORMY, ...times(7, [70, 0])])).toBe(false);
  });
});

describe('what drains is absorbed (AQ1)', () => {
  it.each([
    [
      'half a second at three times the capacity',
      (at: ReturnType<typeof node>) => at.offer(0.5, { a: 3 * CAPACITY }),
    ],
    [
      'the backlog of a leader that was frozen for 2 s',
      (at: ReturnType<typeof node>) => at.freeze(2_000),
    ],
  ])('%s', (_, disturb) => {
    const at = node();
    at.offer(1, { a: 0.7 * CAPACITY });
    disturb(at);
    at.offer(10, { a: 0.7 * CAPACITY });
    expect(at.queue.status()).toMatchObject({ queued: 0, shedCount: 0 });
  });

  it('a burst on a node that was idle, although its first turn is long', () => {
    const { arrive, freeze, turn, offer, queue } = node();
    freeze(60_000);
    turn();
    for (let count = 0; count < CAPACITY; count += 1) arrive();
    freeze(300);
    offer(3, {});
    expect(queue.status()).toMatchObject({ queued: 0, shedCount: 0 });
  });

  it('a burst, in longer turns once it delays by 0.8 s', () => {
    const { arrive, offer, turnsMs, queue } = node(false, 0, () => CAPACITY / 2);
    for (let count = 0; count < CAPACITY; count += 1) arrive();
    offer(0.75, {});
    expect(Math.max(...turnsMs)).toBeLessThan(25);
    offer(1, {});
    expect(turnsMs.at(-1)).toBeGreaterThan(30);
    expect(queue.status()).toMatchObject({ isShedding: false, shedCount: 0 });
  });

  it('a backlog of 7 s, if the time limit is 10 s', () => {
    const { offer, queue } = node(false, 0, () => 500, LENGTH_MAX, 10_000);
    offer(7, { a: 1_000 });
    offer(7.5, {});
    expect(queue.status()).toMatchObject({ queued: 0, shedCount: 0 });
  });

  it('a closed loop with many clients', () => {
    const { arrive, turn, ended, queue } = node();
    for (let sent = 0; ended.length < 20 * CAPACITY; ) {
      for (const due = ended.length + 1_500; sent < due; sent += 1) arrive();
      turn();
    }
    expect(queue.status().shedCount).toBe(0);
  });

  it('until the queue is full, which leaves room for other clients (AQ2)', () => {
    const { arrive, queue } = node();
    for (let count = 0; count < 2 * LENGTH_MAX; count += 1) arrive('batch');
    arrive('shop');
    expect(queue.status().queued).toBe(LENGTH_MAX + 1);
  });

  it('until a request has waited too long, and each gets one verdict (AQ3)', () => {
    const { arrive, offer, freeze, turn, ended } = node();
    for (let count = 0; count < LENGTH_MAX; count += 1) arrive();
    freeze(2_000);
    turn();
    offer(5, {});
    expect(ended).toHaveLength(LENGTH_MAX);
    expect(ended.some(({ isShed }) => isShed)).toBe(true);
    expect(ended.filter(({ isShed, waitedMs }) => !isShed && waitedMs > WAIT_MS_MAX)).toEqual([]);
  });

  it('a burst that is served slowly until all of its connections are accepted', () => {
    const { offer, queue } = node(false, 0, (nowMs) => (nowMs < 2_800 ? 300 : 2_000));
    offer(1.5, { a: 2_000 });
    offer(5, {});
    expect(queue.status()).toMatchObject({ queued: 0, shedCount: 0 });
  });

  it('a queue that a stall has made old', () => {
    const { arrive, offer, freeze, queue } = node();
    for (let count = 0; count < CAPACITY / 4; count += 1) arrive();
    freeze(2_500);
    offer(10, { a: CAPACITY / 2 });
    expect(queue.status()).toMatchObject({ queued: 0, shedCount: 0 });
  });
});

describe.each([300, 750, 2_000])('a host that serves %i a second (AQ1)', (capacity) => {
  const host = (speedAt: (nowMs: number) => number = () => 1) =>
    node(true, 0, (nowMs) => capacity * speedAt(nowMs), Infinity);

  it('absorbs bursts, whether they arrive at once or over seconds', () => {
    const { offer, freeze, turn, queue } = host();
    for (const seconds of [0.01, 1, 2, 4]) {
      freeze(60_000);
      turn();
      offer(seconds, { a: capacity * (1 + 2 / seconds) });
      offer(3, {});
    }
    expect(queue.status()).toMatchObject({ queued: 0, shedCount: 0 });
  });

  it('absorbs a cold start at half its warm capacity', () => {
    const { offer, queue } = host((nowMs) => Math.min(1, 0.2 + nowMs / 15_000));
    offer(20, { a: capacity / 2 });
    expect(queue.status().shedCount).toBe(0);
  });

  it.each([0.5, 0.7])('serves a closed loop that queues for %f of the time limit', (share) => {
    const { arrive, turn, ended, queue } = host();
    const clients = (share * capacity * WAIT_MS_MAX) / 1000;
    for (let sent = 0; ended.length < 30 * capacity; ) {
      for (const due = ended.length + clients; sent < due; sent += 1) arrive();
      turn();
    }
    expect(queue.status().shedCount).toBe(0);
  });

  it.each([1.5, 2, 3])(
    'at %f times that, keeps no client waiting until its timeout, and is then fast (AQ4)',
    (factor) => {
      const { offer } = host();
      const rates = { a: factor * capacity };
      const first = offer(4 + 4 / (factor - 1), rates);
      expect(first.filter(({ waitedMs }) => waitedMs > 1.1 * WAIT_MS_MAX)).toEqual([]);
      offer(2, rates);
      const admitted = offer(5, rates).filter(({ isShed }) => !isShed);
      expect(admitted.length).toBeGreaterThan(0.95 * 5 * capacity);
      expect(admitted.filter(({ waitedMs }) => waitedMs > 300)).toEqual([]);
    },
  );

  it('sheds a ramp once its backlog nears the time limit, and no earlier', () => {
    const { offer, queue } = host();
    const isShedding = Array.from({ length: 28 }, (_, second) => {
      offer(1, { a: capacity * (0.5 + second / 20) });
      return queue.status().isShedding;
    });
    expect(isShedding.indexOf(true)).toBeGreaterThan(20);
  });
});
