// Calls against real loopback services: targets are limited and kept apart.

import dns from 'node:dns';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { Worker } from 'node:worker_threads';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../../../src/base/ports.ts';
import type { CallOutcome } from '../../../../../src/engine/targets/index.ts';
import { freePort } from '../../../../support/free-ports.ts';
import { OPEN_EGRESS } from '../../../../support/open-egress.ts';
import {
  type Answer,
  branchCall,
  callOnce,
  startService,
  until,
} from '../../../../support/scheduler-http.ts';
import { turnClock } from '../../../../support/turn-clock.ts';
import { caller, closeAfterEach, ok, service } from './caller-fixture.ts';

closeAfterEach();

/** Answers by hand: keeps responses until the test ends them. */
function holding(): { readonly answer: Answer; readonly held: ServerResponse[] } {
  const held: ServerResponse[] = [];
  return { answer: (_request, response) => held.push(response), held };
}

/** Real time, whose timers run only when a test skips past them. */
class SkippingClock implements Clock {
  readonly #timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  #skippedMs = 0;
  readonly monotonicMs = () => performance.now() + this.#skippedMs;
  readonly wallMs = () => Date.now();
  readonly defer = (run: () => void) => void setImmediate(run);

  after(delayMs: number, run: () => void) {
    const timer = { atMs: this.monotonicMs() + delayMs, run };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  skip(durationMs: number): void {
    this.#skippedMs += durationMs;
    for (const timer of [...this.#timers]) {
      if (timer.atMs <= this.monotonicMs() && this.#timers.delete(timer)) timer.run();
    }
  }
}

describe('limits', () => {
  it('a call ends unknown at its deadline, and its connection is freed', async () => {
    const { answer, held } = holding();
    const s = await service(answer);
    const c = caller();
    const startMs = turnClock.monotonicMs();
    const outcome = await callOnce(c, branchCall(s.origin, { timeoutMs: 60 }));
    expect(outcome).toMatchObject({ kind: 'unknown', detail: 'GET / did not answer within 60 ms' });
    expect(turnClock.monotonicMs() - startMs).toBeGreaterThanOrEqual(59);
    await until(() => held[0]?.destroyed === true);
    expect(c.targets()).toEqual([]);
    const next = await callOnce(c, branchCall(s.origin, { timeoutMs: 60 }));
    expect(next.kind).toBe('unknown');
    expect(s.seen).toHaveLength(2);
  });

  it('a slow body ends at the same deadline', async () => {
    const s = await service((_request, response) => {
      response.write('part');
    });
    const outcome = await callOnce(caller(), branchCall(s.origin, { timeoutMs: 50 }));
    expect(outcome).toMatchObject({ kind: 'unknown', detail: 'GET / did not answer within 50 ms' });
  });

  it.each([1, 300])(
    '%i answers that came in time count, although this process was held up',
    async (count) => {
      // In a thread of its own, so that it answers in the meantime. It waits with the first answers until all
      // connections stand, and with the others until this thread is held up.
      const isAnswered = new Int32Array(new SharedArrayBuffer(4));
      const thread = new Worker(
        `const { parentPort, workerData: { count, isAnswered } } = require('node:worker_threads');
         const held = [];
         const answer = () => Promise.all(held.splice(0).map((one) => new Promise((sent) => one.end('ok', sent))));
         const server = require('node:http').createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
           if (held.push(response) < count) return;
           if (request.url.startsWith('/first')) answer();
           else parentPort.postMessage('all are here');
         });
         parentPort.on('message', async () => {
           await answer();
           Atomics.store(isAnswered, 0, 1);
           Atomics.notify(isAnswered, 0);
         });
         server.listen(0, '127.0.0.1', 1024, () => parentPort.postMessage(server.address().port));`,
        { eval: true, workerData: { count, isAnswered } },
      );
      const [port] = (await once(thread, 'message')) as [number];
      const clock = new SkippingClock();
      const http = caller({}, OPEN_EGRESS, dns.lookup, clock);
      const callAll = (path: string, timeoutMs: number, mayWrite = () => true) => {
        const call = branchCall(`http://127.0.0.1:${port}${path}`, { timeoutMs });
        return Promise.all(Array.from({ length: count }, () => callOnce(http, call, mayWrite)));
      };
      await callAll('/first', 20_000);
      let questions = 0;
      const calls = callAll('/act', 30_000, () => {
        questions += 1;
        return true;
      });
      await once(thread, 'message');
      // Node runs timers before it looks at sockets.
      setTimeout(() => {
        thread.postMessage('answer');
        Atomics.wait(isAnswered, 0, 0, 30_000);
        clock.skip(31_000);
      });
      const outcomes = await calls;
      await thread.terminate();
      expect(questions).toBe(2 * count);
      expect(outcomes.filter(({ kind }) => kind !== 'success')).toEqual([]);
    },
  );

  it('a hung target delays no other target', async () => {
    const hung = await service(holding().answer);
    const quick = await service(ok);
    const c = caller({ inflightTotalMax: 2 });
    const waiting = Array.from({ length: 10 }, () =>
      callOnce(c, branchCall(hung.origin, { timeoutMs: 60_000 })),
    );
    const done = await Promise.all(
      Array.from({ length: 20 }, () => callOnce(c, branchCall(quick.origin))),
    );
    expect(done.every((outcome) => outcome.kind === 'success')).toBe(true);
    expect(hung.seen.length).toBeLessThanOrEqual(2);
    expect(c.targets()).toMatchObject([{ target: hung.origin, inflight: 2, queued: 8 }]);
    await c.close();
    await Promise.all(waiting);
  });

  it('never has more requests in flight than connections, and serves its queue in order', async () => {
    const { answer, held } = holding();
    const s = await service(answer);
    const c = caller({ inflightTotalMax: 3 });
    const calls = Array.from({ length: 9 }, (_, i) => callOnce(c, branchCall(`${s.origin}/${i}`)));
    for (let ended = 0; ended < 9; ended += 1) {
      await until(() => held.length >= Math.min(9, ended + 3));
      expect(held.length).toBe(Math.min(9, ended + 3));
      held[ended]?.end('ok');
    }
    await Promise.all(calls);
    expect(s.seen.slice(3).map((one) => one.url.slice(1, 2))).toEqual([
      '3',
      '4',
      '5',
      '6',
      '7',
      '8',
    ]);
  });

  it('refuses what its bounded queue cannot hold, and sends nothing for it', async () => {
    const { answer, held } = holding();
    const s = await service(answer);
    const c = caller({ inflightTotalMax: 2, queueTotalMax: 1 });
    const calls = Array.from({ length: 4 }, () => callOnce(c, branchCall(s.origin)));
    expect(await calls[3]).toEqual({ kind: 'notSent', reason: 'queueFull' });
    for (let i = 0; i < 3; i += 1) {
      await until(() => held.length > i);
      held[i]?.end('ok');
    }
    await Promise.all(calls);
    expect(s.seen).toHaveLength(3);
  });

  it('bounds the sum of all queues', async () => {
    const a = await service(holding().answer);
    const b = await service(holding().answer);
    const c = caller({ inflightTotalMax: 2, queueTotalMax: 2 });
    const calls = [a, a, a, b, b, b].map((s) =>
      callOnce(c, branchCall(s.origin, { timeoutMs: 100 })),
    );
    expect(await callOnce(c, branchCall(b.origin))).toMatchObject({ reason: 'queueFull' });
    await Promise.all(calls);
  });

  it('asks the lease when a request leaves the queue, and sends nothing without it', async () => {
    const { answer, held } = holding();
    const s = await service(answer);
    const c = caller({ inflightTotalMax: 2 });
    let lease = true;
    const [first, , last] = [1, 2, 3].map(() => callOnce(c, branchCall(s.origin), () => lease));
    await until(() => held.length === 2);
    lease = false;
    for (const response of held) response.end('ok');
    expect((await first)?.kind).toBe('success');
    expect(await last).toEqual({ kind: 'notSent', reason: 'lease' });
    expect(s.seen).toHaveLength(2);
  });

  it('asks the lease again when the connection stands', async () => {
    const s = await service(ok);
    const asked: boolean[] = [];
    const outcome = await callOnce(caller(), branchCall(s.origin), () => {
      asked.push(true);
      return asked.length < 2;
    });
    expect(outcome).toEqual({ kind: 'notSent', reason: 'lease' });
    expect(s.seen).toHaveLength(0);
  });

  it('forgets the least recently used idle target, never a busy one', async () => {
    const { answer, held } = holding();
    const busy = await service(answer);
    const quick = [await service(ok), await service(ok), await service(ok)];
    const c = caller({ targetsMax: 2 });
    const waiting = callOnce(c, branchCall(busy.origin));
    for (const s of quick) {
      expect((await callOnce(c, branchCall(s.origin))).kind).toBe('success');
    }
    await until(() => quick[0]?.connectionCount() === 0);
    held[0]?.end('ok');
    expect((await waiting).kind).toBe('success');
  });

  it('never answers inside call, and answers stopped after close', async () => {
    const c = caller();
    await c.close();
    let answered = false;
    const outcome = new Promise<CallOutcome>((resolve) => {
      c.call(
        branchCall('http://127.0.0.1:1'),
        () => true,
        (done) => {
          answered = true;
          resolve(done);
        },
      );
    });
    expect(answered).toBe(false);
    expect(await outcome).toEqual({ kind: 'notSent', reason: 'stopped' });
  });
});

it('a service that refuses connections gets nothing, and is found when it is back', async () => {
  const gone = await startService(ok, await freePort());
  await gone.close();
  const c = caller();
  const asked: unknown[] = [];
  const mayWrite = (isConnected = true) => asked.push(isConnected) > 0;
  expect(await callOnce(c, branchCall(gone.origin), mayWrite)).toMatchObject({
    error: { kind: 'connection_refused', delivery: 'unsent' },
  });
  const back = await service(ok, gone.port);
  expect((await callOnce(c, branchCall(back.origin), mayWrite)).kind).toBe('success');
  expect(asked).toEqual([false, false, true]);
});
