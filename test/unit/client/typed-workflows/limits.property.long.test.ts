// Random workloads at a limited target, with cancellations, retries, crashes and failovers. No limit
// is exceeded, and nobody waits for the hourly fallback of a lost place in a queue.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { FailureError, type StrictFlow } from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { S, workflowOf, world } from './world.ts';

const step = fc.record({
  path: fc.constantFrom('a', 'b'),
  /** Shorter than a lease, so the attempt of a crashed worker has ended when its permit does. */
  workMs: fc.constantFrom(5, 300, 3_000),
  failures: fc.nat(2),
  isKeyed: fc.boolean(),
});
const program = fc.record({
  stages: fc.array(fc.array(step, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 2 }),
  fails: fc.boolean(),
});
const scenario = fc.record({
  programs: fc.array(program, { minLength: 3, maxLength: 8 }),
  concurrency: fc.integer({ min: 1, max: 3 }),
  callsPerSecond: fc.constantFrom(null, 2, 30),
  faults: fc.array(
    fc.record({
      afterMs: fc.nat(4_000),
      kind: fc.constantFrom('worker', 'leader', 'cancel', 'retry', 'pause'),
      pick: fc.nat(7),
    }),
    { maxLength: 4 },
  ),
});
type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never;

async function play({ programs, concurrency, callsPerSecond, faults }: Scenario): Promise<void> {
  const at = await world();
  const { cluster } = at;
  const operator = operatorOf(at);
  const running: string[] = [];
  const excesses: string[] = [];
  const startsMs: number[] = [];
  const work = async (path: string, workMs: number): Promise<void> => {
    running.push(path);
    startsMs.push(cluster.now().getTime());
    if (running.length > concurrency || running.filter((one) => one === 'a').length > 1)
      excesses.push(running.join());
    await cluster.sleep(workMs);
    running.splice(running.indexOf(path), 1);
  };
  const workflow = workflowOf(async (flow: StrictFlow) => {
    const { stages = [], fails } = programs[Number(flow.gid)] ?? {};
    for (const [stage, steps] of stages.entries()) {
      const taken = steps.map(({ path, workMs, failures, isKeyed }, one) =>
        flow.step(
          `s${stage}-${one}`,
          async (_, { attempt }) => {
            await work(path, workMs);
            if (attempt <= failures) throw new Error('busy');
          },
          {
            service: `${S}/${path}`,
            compensate: () => work(path, workMs),
            ...(isKeyed && { idempotency: 'key' }),
          },
        ),
      );
      await Promise.all(taken);
    }
    if (fails === true) throw new FailureError('no');
  });
  await operator.limit({ concurrency, callsPerSecond });
  await operator.limit({ concurrency: 1 }, '/a');
  const worker = at.deploy(workflow);
  const gids = programs.map((_, one) => String(one));
  for (const gid of gids) await cluster.run(worker.start(workflow, undefined, { gid }));
  for (const { afterMs, kind, pick } of faults) {
    await cluster.skip(afterMs);
    const gid = String(pick % gids.length);
    const act = {
      worker: () => Promise.resolve(at.deploy(workflow)),
      leader: () => cluster.crashLeader(),
      cancel: () => cluster.run(cluster.client.workflow(workflow, gid).cancel()),
      retry: () => operator.retry(gid),
      pause: () => operator.pause().then(() => cluster.skip('5s').then(operator.resume)),
    };
    // The workflow may have ended.
    await act[kind]().catch((error: unknown) => expect(String(error)).toMatch(/ended|abort/));
  }
  for (const gid of gids) await cluster.ended(gid, { within: '20m' });
  expect({ excesses, errors: at.errors }).toEqual({ excesses: [], errors: [] });
  // A permit whose response a failover has delayed is used late.
  if (callsPerSecond !== null && faults.every(({ kind }) => kind !== 'leader')) {
    for (const [first, fromMs] of startsMs.entries()) {
      const inSecond = startsMs.slice(first).filter((atMs) => atMs < fromMs + 1_000);
      expect(inSecond.length).toBeLessThanOrEqual(1 + 1.05 * callsPerSecond);
    }
  }
  await cluster.close();
}

const numRuns = Number(process.env['LIMIT_RUNS'] ?? 8);

it('any workload keeps the limits, and ends', { timeout: numRuns * 20_000 }, async () => {
  await fc.assert(fc.asyncProperty(scenario, play), { numRuns, endOnFailure: true });
});
