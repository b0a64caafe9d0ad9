import { expect, it } from 'vitest';
import { FAILOVER_DEFAULTS, Failover } from '../../../src/client/coordinator/failover.ts';

function setUp() {
  const timers = new Set<() => void>();
  const clock = {
    nowMs: () => 0,
    after: (_ms: number, fire: () => void) => {
      timers.add(fire);
      return () => timers.delete(fire);
    },
  };
  const failover = new Failover({ ...FAILOVER_DEFAULTS, endpoints: ['a'] }, {
    clock,
    random: () => 0,
  } as never);
  const signalOf = (options = {}, during = () => undefined as unknown) =>
    failover.run(
      async ({ signal }) => {
        during();
        await Promise.resolve();
        return signal;
      },
      { releasesSignal: true, ...options },
    );
  return { timers, signalOf };
}

it("an ended request's caller and timer cannot abort the request that reuses its signal", async () => {
  const { timers, signalOf } = setUp();
  const caller = new AbortController();
  const first = await signalOf({ signal: caller.signal });
  expect(timers.size).toBe(0);
  const second = await signalOf({}, () => caller.abort());
  expect(second).toBe(first);
  expect(second.aborted).toBe(false);
});

it('a signal is not reused while it is in use, after an abort, or unless it was released', async () => {
  const { timers, signalOf } = setUp();
  const [one, other] = await Promise.all([signalOf(), signalOf()]);
  expect(one).not.toBe(other);
  const timedOut = await signalOf({}, () => [...timers][0]!());
  expect(timedOut.aborted).toBe(true);
  const kept = await signalOf({ releasesSignal: false });
  expect(kept.aborted).toBe(false);
  expect(await signalOf()).not.toBe(kept);
});
