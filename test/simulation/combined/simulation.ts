// The level `combined`: random programs, operators and faults at once (docs/internals/testing.md).

import { systemClock } from '../../../src/base/system.ts';
import { CLUSTER_URL, connectionReset } from '../../../src/testing/messages.ts';
import type { RunRequest, RunResult } from '../run-result.ts';
import { InvariantViolated } from '../violation.ts';
import { Api } from './api.ts';
import { Application } from './application.ts';
import { Cluster } from './cluster.ts';
import { Disasters } from './disasters.ts';
import { Eraser } from './eraser.ts';
import { Ledger } from './ledger.ts';
import type { Send } from './node.ts';
import { Observations } from './observations.ts';
import { Operator, type OperatorDeps } from './operator.ts';
import { checkInvariants, checkReuse } from './oracle.ts';
import { PAYOUTS_URL, Payouts } from './payouts.ts';
import { PAYROLL_URL, Payroll } from './payroll.ts';
import { describePlan, Plans, rootOf } from './plans.ts';
import { checkInterruptionsListed, repairListed } from './problems.ts';
import { CALLBACK_URL, PROGRAM_URL } from './process.ts';
import { DELIVERY_MS_MAX, Services } from './services.ts';
import { SETTLEMENTS_URL, Settlements } from './settlements.ts';
import type { Story } from './story.ts';
import { World } from './world.ts';

const POLL_MS = 12_000;

export async function runCombinedSimulation(
  request: RunRequest,
  story?: Story,
): Promise<RunResult> {
  const world = new World(request);
  const plans = new Plans(world);
  const run = { isOver: false };
  // Routes yield when they have used up a slice of real time, which would not be deterministic.
  const realClock = { ...systemClock };
  Object.assign(systemClock, { monotonicMs: () => 0 });
  world.spawn(async () => {
    if (story === undefined)
      await simulate(world, plans, request.nodes ?? (world.has('threeNodes') ? 3 : 1));
    else await story(world, (services) => new Cluster(world, services));
    run.isOver = true;
  });
  const mustStop = () =>
    run.isOver || world.failure !== undefined || world.nowMs > world.deadlineMs;
  await world.time
    .runUntilAsync(Number.MAX_SAFE_INTEGER, mustStop)
    .catch((error: unknown) => world.fail(error));
  Object.assign(systemClock, realClock);
  if (!run.isOver) world.fail(new InvariantViolated('LIVENESS', 'a transaction has not ended'));
  const { failure, trace } = world;
  return {
    seed: request.seed,
    options: [world.options.join(' '), ...[...plans.all.values()].map(describePlan)],
    hash: trace.hash(),
    events: world.time.executed,
    virtualMs: world.nowMs,
    stats: world.stats,
    failure:
      failure === undefined
        ? undefined
        : { ...describeError(failure), table: [], lastEvents: trace.last() },
  };
}

function describeError(error: unknown): { invariant: string; message: string } {
  if (error instanceof InvariantViolated)
    return { invariant: error.invariant, message: error.message };
  return { invariant: 'CRASH', message: String(error instanceof Error ? error.stack : error) };
}

async function simulate(world: World, plans: Plans, nodeCount: number): Promise<void> {
  const ledger = new Ledger();
  const observations = new Observations(world);
  const services = new Services(world, plans, ledger);
  const random = world.random.split('network');
  const send: Send = async (request) => {
    const { origin } = request.url;
    if (origin === PAYROLL_URL) return payroll.serve(request);
    if (origin === PAYOUTS_URL) return payouts.serve(request);
    if (origin === SETTLEMENTS_URL) return settlements.serve(request);
    if (origin !== CLUSTER_URL && origin !== PROGRAM_URL) return services.send(request);
    await world.sleep(random.between(1, 20));
    const response = await (origin === CLUSTER_URL ? cluster : application.worker).serve(request);
    if (!world.isFaulty || !world.has('lostResponses') || random.chance(0.85)) return response;
    // Only the SDK's writes, because the oracle needs the times of an operator's requests.
    if (request.method === 'GET' || request.url.pathname.startsWith('/v1/')) return response;
    await world.sleep(random.between(0, 1_000));
    if (random.chance(0.5)) throw connectionReset();
    return response;
  };
  const cluster: Cluster = new Cluster(world, send);
  const application: Application = new Application(world, { plans, observations, send });
  const deps = { world, plans, ledger, observations, api: new Api(send, observations) };
  const operator = new Operator(deps);
  const payroll: Payroll = new Payroll(deps);
  const settlements: Settlements = new Settlements(deps);
  const payouts: Payouts = new Payouts(deps);
  const check = (): void => checkInvariants({ ...deps, count: () => undefined });
  services.onFirstCall = (step) => {
    if (!step.isPivot || !world.isFaulty || random.chance(0.5)) return;
    if (world.has('repairsAtPivots')) world.spawn(() => operator.interrupt(step));
    else if (world.has('cancellations'))
      world.spawn(() => application.cancel(plans.all.get(rootOf(step.plan.gid))!));
  };

  await cluster.format(nodeCount);
  operator.start();
  application.start();
  payroll.start();
  settlements.start(CALLBACK_URL);
  payouts.start(CALLBACK_URL);
  const eraser = new Eraser({ ...deps, operator, application });
  eraser.start();
  for (const { gid, isSaga } of plans.haveProgress ? plans.roots : [])
    if (!isSaga) world.spawn(() => watchProgress(world, deps.api, gid));
  world.spawn(async () => {
    await world.sleep(POLL_MS);
    while (world.isFaulty) {
      await operator.unfinished();
      await world.sleep(POLL_MS);
    }
  });
  await new Disasters({ ...deps, cluster, application, operator, check }).run();

  world.isFaulty = false;
  world.note('healed');
  await payroll.finish();
  await settlements.finish();
  await payouts.finish();
  if (world.has('retention')) {
    application.worker.kill();
    await operator.unfinished();
    await cluster.outlastRetention();
  }
  application.deploy();
  await operator.resumeAll();
  await repairListed(deps, operator, POLL_MS);
  await checkInterruptionsListed(deps);
  await conclude({ ...deps, cluster, application });
  // Otherwise retention has deleted some of the transactions.
  if (world.has('erasure') && !world.has('gidReuse') && !world.has('retention'))
    await eraser.finish();
}

async function watchProgress(world: World, api: Api, gid: string): Promise<void> {
  for (let seen = 0; world.isFaulty; ) {
    const version = (await api.nextProgress(gid, seen)) ?? seen;
    if (version === seen) await world.sleep(2_000);
    seen = version;
  }
}

/** Runs the oracle, and perhaps starts everything again after its retention. */
async function conclude(
  deps: OperatorDeps & { readonly cluster: Cluster; readonly application: Application },
): Promise<void> {
  const { world, plans, observations, cluster, application } = deps;
  const reusesGids = world.has('gidReuse');
  await (reusesGids ? cluster.outlastRetention() : world.sleep(DELIVERY_MS_MAX));
  const reused = plans.roots.filter(
    ({ gid }) => reusesGids && observations.endOf(gid) !== undefined,
  );
  for (const plan of reused) await deps.api.statusOf(plan);
  const facts = { ...deps, count: (what: string) => world.count(what) };
  checkInvariants(facts);
  if (!reusesGids) return;

  const reusedMs = world.nowMs;
  for (const plan of reused) await application.startAgain(plan);
  await world.sleep(2 * POLL_MS);
  checkReuse(facts, reusedMs);
}
