// Errors that do not depend on the load must not cost goodput, nor hide a real overload.
//
// Each cell of a matrix has its own seed, and every fifth cell runs. With `LIMIT_SEEDS=N`, all cells
// run with N seeds each.

import { describe, expect, it } from 'vitest';
import { type Call, type ErrorName, type Scenario, simulate } from './open-loop.ts';

const SEED_COUNT = Number(process.env['LIMIT_SEEDS'] ?? 0);
const SEEDS = Array.from({ length: SEED_COUNT || 1 }, (_, n) => 2 + n);
const ERRORS: readonly ErrorName[] = ['503', '429', 'Retry-After', 'timeout'];
const PATTERNS = {
  random: ({ random }, share) => random < share,
  'of the same transactions': ({ account }, share) => account < share,
  'from midway': ({ random, second }, share) => second >= 30 && random < share,
  'until midway': ({ account, second }, share) => second < 30 && account < share,
} satisfies Record<string, (call: Call, share: number) => boolean>;
type Pattern = keyof typeof PATTERNS;

function faultsOf(errors: readonly ErrorName[], shares: readonly number[]) {
  return errors.flatMap((error) =>
    shares.flatMap((share) =>
      (Object.keys(PATTERNS) as Pattern[]).map((pattern) => ({
        text: `${100 * share} % ${error}, ${pattern}`,
        errorOf: (call: Call) => (PATTERNS[pattern](call, share) ? error : undefined),
      })),
    ),
  );
}

function seeded(cells: readonly (readonly [string, Scenario])[]): [string, number, Scenario][] {
  return cells.flatMap(([text, scenario], at) =>
    Array.from(
      { length: SEED_COUNT || Number(at % 5 === 0) },
      (_, n): [string, number, Scenario] => [text, 1 + at + 1_000 * n, scenario],
    ),
  );
}

/** The goodput from the given second on, as a share of that without adaptive limits. */
function compare(scenario: Scenario, seed: number, fromSecond = 0) {
  const [on, off] = [simulate(scenario, seed), simulate(scenario, seed, false)];
  return { on, off, ratio: on.goodput(fromSecond) / off.goodput(fromSecond) };
}

/** A token bucket that holds a second's calls. */
function quotaOf(perSecond: number): (call: Call) => ErrorName | undefined {
  let tokens = perSecond;
  let lastSecond = 0;
  return ({ second }) => {
    tokens = Math.min(perSecond, tokens + (second - lastSecond) * perSecond);
    lastSecond = second;
    if (tokens < 1) return '429';
    tokens -= 1;
    return undefined;
  };
}

describe('a service with room for all calls', () => {
  const USUAL = { perSecond: 40, latencyMs: 500, seconds: 60 };
  const loads = [
    { perSecond: 4, latencyMs: 20, seconds: 180 },
    { perSecond: 4, latencyMs: 2_000, seconds: 180, retryIntervalMs: 1_000 },
    { perSecond: 30, latencyMs: 2_000, seconds: 60 },
    { perSecond: 100, latencyMs: 100, seconds: 45, retryIntervalMs: 1_000 },
  ];
  const cells = faultsOf(ERRORS, [0.05, 0.1, 0.25, 0.5]).flatMap(({ text, errorOf }) =>
    loads.map(
      (load) =>
        [`${text}, ${load.perSecond}/s of ${load.latencyMs} ms`, { ...load, errorOf }] as const,
    ),
  );

  it.each(seeded(cells))('keeps 0.9 of its goodput with %s (seed %i)', (_, seed, scenario) => {
    expect(compare(scenario, seed).ratio).toBeGreaterThanOrEqual(0.9);
  });

  it.each<[string, NonNullable<Scenario['errorOf']>]>([
    ['90 % of errors', ({ random }) => (random < 0.9 ? '503' : undefined)],
    ['batches that fail', ({ index }) => (index % 100 < 30 ? '429' : undefined)],
    ['an outage every ten seconds', ({ second }) => (second % 10 < 1 ? '503' : undefined)],
    [
      'a queue that begins with calls that hang',
      ({ index }) => (index < 400 ? 'timeout' : undefined),
    ],
  ])('keeps 0.9 of its goodput with %s', (_, errorOf) => {
    expect(compare({ ...USUAL, errorOf }, 1).ratio).toBeGreaterThanOrEqual(0.9);
  });

  it.each([1, 2, 3])("hardly delays others for one account's quota (seed %i)", (seed) => {
    const quota = quotaOf(5);
    const errorOf = (call: Call) => (call.account < 0.4 ? quota(call) : undefined);
    expect(simulate({ ...USUAL, errorOf }, seed).waitMsMax).toBeLessThan(3_000);
  });

  it.each(SEEDS)("hardly delays others for one account's rejected batch (seed %i)", (seed) => {
    const batch = { count: 2_000, fromSecond: 10, perSecond: 1_000, isConsecutive: true };
    const errorOf = ({ isOfBatch }: Call) => (isOfBatch ? '429' : undefined);
    const run = simulate({ ...USUAL, rejectionMs: 200, batch, errorOf }, seed);
    expect(run.waitMsMax).toBeLessThan(3_000);
  });

  it.each(SEEDS)(
    'keeps 0.9 of its goodput with runs of errors among slow calls (seed %i)',
    (seed) => {
      const errorOf = ({ index }: Call) => (index % 100 < 50 ? '429' : undefined);
      const scenario = { perSecond: 30, latencyMs: 2_000, seconds: 120, errorOf };
      expect(compare(scenario, seed).ratio).toBeGreaterThanOrEqual(0.9);
    },
  );

  it('delays no call beside the hanging route of the benchmark', () => {
    const batch = { count: 5_000, fromSecond: 1, perSecond: 2_000, path: '/hang' };
    const errorOf = ({ isOfBatch }: Call) => (isOfBatch ? 'timeout' : undefined);
    const load = { perSecond: 200, latencyMs: 50, isPaced: true, seconds: 78 };
    expect(simulate({ ...load, batch, errorOf }, 1).waitMsMax).toBe(0);
  });
});

describe('a service that is offered more than its capacity', () => {
  const LOAD = { perSecond: 60, latencyMs: 1_000, seconds: 180 };
  const REJECTS = { calls: 20, error: '503', collapses: false } as const;
  const faults = faultsOf(['503', 'timeout'], [0.1, 0.5]);
  const cellsOf = (capacity: NonNullable<Scenario['capacity']>) =>
    faults.map(
      ({ text, errorOf }) =>
        [`${capacity.error} beside ${text}`, { ...LOAD, capacity, errorOf }] as const,
    );

  it.each(seeded(cellsOf(REJECTS)))(
    'keeps 0.9 of its goodput if it rejects with %s (seed %i)',
    (_, seed, scenario) => {
      const { on, off, ratio } = compare(scenario, seed, 60);
      expect(ratio).toBeGreaterThanOrEqual(0.9);
      expect(on.errorRate(60)).toBeLessThan(0.5 * off.errorRate(60));
    },
  );

  const collapsing = (['503', 'timeout'] as const).flatMap((error) =>
    cellsOf({ ...REJECTS, error, collapses: true }),
  );

  // Without a limit nothing succeeds, so the measure is a service that only rejects the excess.
  it.each(seeded(collapsing))(
    'keeps 0.7 of its capacity if it collapses with %s (seed %i)',
    (_, seed, scenario) => {
      const capacity = simulate({ ...scenario, capacity: REJECTS }, seed, false).goodput(60);
      expect(simulate(scenario, seed).goodput(60) / capacity).toBeGreaterThanOrEqual(0.7);
    },
  );

  it.each([
    ['503', 500, 3_000],
    ['timeout', 500, 3_000],
    ['timeout', 5_000, 40_000],
  ] as const)(
    'keeps 0.8 of it if it collapses with %s, and calls take %i ms',
    (error, latencyMs, timeoutMs) => {
      const perSecond = (1_000 * REJECTS.calls) / latencyMs;
      const seconds = timeoutMs / 50;
      const capacity = { ...REJECTS, error, collapses: true };
      const run = simulate(
        { perSecond: 3 * perSecond, latencyMs, timeoutMs, seconds, capacity },
        1,
      );
      expect(run.goodput(seconds / 2) / perSecond).toBeGreaterThanOrEqual(0.8);
    },
  );

  // The first two are the benchmark `collapse`, with its second window.
  describe.each([
    ['503', 50, 200],
    ['timeout', 50, 200],
    ['timeout', 20, 1_000],
  ] as const)('if it collapses with %s above %i calls of %i ms', (error, calls, latencyMs) => {
    it.each(SEEDS)('keeps 0.8 of it from second 28 on a busy machine (seed %i)', (seed) => {
      const perSecond = (1_000 * calls) / latencyMs;
      const timing = { latencyMs: latencyMs + 1, spread: 1 / latencyMs, stallMs: latencyMs / 20 };
      const load = { perSecond: 3 * perSecond, isPaced: true, seconds: 56 };
      const run = simulate(
        { ...load, ...timing, capacity: { calls, error, collapses: true } },
        seed,
      );
      expect(run.goodput(28) / perSecond).toBeGreaterThanOrEqual(0.8);
    });
  });

  it.each(SEEDS)('keeps its limit if it sheds half of the calls at random (seed %i)', (seed) => {
    const errorOf = ({ inflight, random }: Call) =>
      inflight > 110 && random < 0.5 ? '503' : undefined;
    const load = { perSecond: 200, latencyMs: 1_000, rejectionMs: 1_000, isPaced: true };
    const run = simulate({ ...load, seconds: 60, errorOf }, seed);
    expect(run.goodput(30)).toBeGreaterThanOrEqual(0.8 * 110);
    expect(run.errorRate(30)).toBeLessThan(10);
  });

  describe.each(['502', 'no result'] as const)('if a fifth of the calls end with %s', (error) => {
    it.each(SEEDS)('is limited when its capacity falls (seed %i)', (seed) => {
      const errorOf = ({ random, second, inflight }: Call) => {
        if (random < 0.2) return error;
        return second > 10 && inflight > 10 ? '503' : undefined;
      };
      const load = { perSecond: 100, latencyMs: 500, rejectionMs: 500, seconds: 70 };
      const possiblePerSecond = 16;
      expect(
        simulate({ ...load, errorOf }, seed).goodput(40) / possiblePerSecond,
      ).toBeGreaterThanOrEqual(0.8);
    });
  });

  it('is spared most rejections by its rate limit', () => {
    const run = simulate({ ...LOAD, errorOf: quotaOf(20) }, 1);
    expect(run.goodput(60)).toBeGreaterThanOrEqual(18);
    expect(run.errorRate(60)).toBeLessThan(4);
  });
});
