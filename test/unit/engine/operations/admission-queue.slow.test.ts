// Admission control on a model of an event loop.

import { describe, expect, it } from 'vitest';
import { AdmittedOperations } from '../../../../src/engine/operations/admitted-operations.ts';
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

  it('has its backlog refused over many turns (AQ4)', () => {
    const { arrive, turn, offer, queue } = node();
    for (let count = 0; count < LENGTH_MAX; count += 1) arrive();
    queue.leaderIsShedding();
    turn();
    expect(queue.status().shedCount).toBeLessThan(LENGTH_MAX / 20);
    offer(1, {});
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

  it('a backlog of 8 s, if the time limit is longer than that', () => {
    const { offer, queue } = node(false, 0, () => 500, LENGTH_MAX, 10_000);
    offer(8, { a: 1_000 });
    offer(8.5, {});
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
    for (let sent = 0; ended.length < 30 * capacity; turn())
      for (
        const due = ended.length + (share * capacity * WAIT_MS_MAX) / 1000;
        sent < due;
        sent += 1
      )
        arrive();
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

  it('sheds a ramp once its backlog exceeds the time limit, and no earlier', () => {
    const { offer, queue } = host();
    const isShedding = Array.from({ length: 28 }, (_, second) => {
      offer(1, { a: capacity * (0.5 + second / 20) });
      return queue.status().isShedding;
    });
    expect(isShedding.indexOf(true)).toBeGreaterThan(20);
  });
});

describe('on a busy node', () => {
  const submit = (gid: string, type = 'saga') =>
    ({ kind: 'submit', transaction: { gid, type } }) as never;

  function busy() {
    const { clock, turn, freeze } = node();
    const started: unknown[] = [];
    const consensus = {
      leadership: () => ({ isLeader: true, term: 3, leaderId: 1 }),
      propose: (command: unknown) => started.push(command),
    };
    const operations = new AdmittedOperations(
      {
        clock,
        consensus,
        isStored: (gid: string) => gid === 'prepared',
      } as never,
      8_000,
      5_000,
    );
    const execute = (request: never, isGone = false) =>
      operations.execute(
        request,
        5_000,
        () => isGone,
        async () => {
          started.push(request);
          return { kind: 'unknown', message: '' };
        },
      );
    while (operations.status().queued === 0) void execute(submit('flood'));
    started.length = 0;
    return { operations, execute, started, turn, freeze };
  }

  it('only new transactions wait', () => {
    const { execute, started } = busy();
    const later = [submit('prepared', 'msg'), submit('t', 'tcc'), { kind: 'abort' } as never];
    for (const request of [submit('new'), ...later]) void execute(request);
    expect(started).toEqual(later);
  });

  it('the transaction of a client that has gone is not started', async () => {
    const { execute, started, turn } = busy();
    const outcome = execute(submit('gone'), true);
    turn();
    expect(await outcome).toMatchObject({ kind: 'refused', code: 'OVERLOADED' });
    expect(started).toEqual([submit('flood')]);
  });

  it('a flood leaves a quarter of the slots to others', () => {
    const { operations, execute } = busy();
    for (let count = 0; count < 8_000; count += 1) void execute(submit('flood'));
    expect(operations.status().queued).toBe(6_000);
  });

  it('the wait counts against the timeout', () => {
    const { operations, turn, freeze } = busy();
    const remaining: number[] = [];
    void operations.execute(submit('late'), 5_000, undefined, async (ms) => {
      remaining.push(Math.round(ms));
      return { kind: 'unknown', message: '' };
    });
    freeze(1_000);
    turn();
    expect(remaining).toEqual([4_000]);
  });

  it("AQ2: a token does not wait behind another's flood", () => {
    const { execute, started, turn } = busy();
    const of = (name: string) =>
      ({ ...(submit(name) as object), requester: { actor: { name } } }) as never;
    for (let count = 0; count < 100; count += 1) void execute(of('batch'));
    void execute(of('shop'));
    turn();
    expect(started).toContainEqual(of('shop'));
  });

  it("a follower's transaction waits too, and is refused without being proposed", () => {
    const { operations, started, turn, freeze } = busy();
    const replies: unknown[] = [];
    const command = { kind: 'operation', request: submit('forwarded') } as never;
    operations.forwarded(5_000)(command, 'admission', (reply) => replies.push(reply));
    freeze(4_500);
    turn();
    expect([started, replies]).toEqual([
      [],
      [{ accepted: false, reason: 'overloaded', term: 3, leaderId: 1 }],
    ]);
  });
});

describe('a follower whose leader has shed a request (FB1)', () => {
  const submit = (gid: string, name = '', type = 'saga') =>
    ({
      kind: 'submit',
      transaction: { gid, type },
      requester: { actor: { name } },
    }) as never;

  function follower() {
    const { clock, turn, freeze } = node();
    const isStored = (gid: string) => gid === 'prepared';
    const operations = new AdmittedOperations({ clock, isStored } as never, 8_000, 5_000);
    operations.leaderRefused(submit('first'), 5, 5_000);
    const kindsOf = async (...requests: never[]) => {
      const run = async () => ({ kind: 'unknown', message: '' }) as const;
      const outcomes = requests.map((one) => operations.execute(one, 5_000, undefined, run));
      return (await Promise.all(outcomes)).map(({ kind }) => kind).join(' ');
    };
    return { operations, kindsOf, turn, freeze };
  }

  it('sheds the next three of that client itself', async () => {
    const { operations, kindsOf } = follower();
    expect(await kindsOf(...['a', 'b', 'c', 'd'].map((gid) => submit(gid)))).toBe(
      'refused refused refused unknown',
    );
    expect(operations.status().shedCount).toBe(3);
  });

  it.each([5_000, 500])('sheds none for a request whose %i ms ran out in a burst', async (ms) => {
    const { operations, kindsOf } = follower();
    operations.leaderRefused(submit('late', 'shop'), 0.8 * ms, ms);
    expect(await kindsOf(submit('a', 'shop'))).toBe('unknown');
  });

  it('adds up the refusals of the leader', async () => {
    const { operations, kindsOf } = follower();
    operations.leaderRefused(submit('second'), 5, 5_000);
    await kindsOf(...'abcdefg'.split('').map((gid) => submit(gid)));
    expect(operations.status().shedCount).toBe(6);
  });

  it('forwards those of other tokens, and those of accepted transactions', async () => {
    const { kindsOf } = follower();
    const requests = [submit('a', 'shop'), submit('prepared'), { kind: 'abort' } as never];
    expect(await kindsOf(...requests)).toBe('unknown unknown unknown');
  });

  it('forwards what may follow a request that it has not applied yet', async () => {
    const callback = { kind: 'prepareWorkflow', transaction: { gid: 'w' } } as never;
    expect(await follower().kindsOf(submit('m', '', 'msg'), callback)).toBe('unknown unknown');
  });

  it('keeps its own queue short, until the leader has been calm for two seconds', () => {
    const { operations, turn, freeze } = follower();
    const states = [1_000, 1_100, 0].map((ms) => {
      const { isShedding } = operations.status();
      freeze(ms);
      turn();
      return isShedding;
    });
    expect([states[1], states.at(-1)]).toEqual([true, false]);
  });

  it('forgets it within 200 ms', async () => {
    const { kindsOf, turn, freeze } = follower();
    freeze(200);
    turn();
    expect(await kindsOf(submit('a'))).toBe('unknown');
  });
});
