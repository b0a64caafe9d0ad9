// The application: a worker that is killed and deployed again, and the users who start, signal and
// cancel its transactions.

import { UsageError } from '../../../src/client/index.ts';
import type { Prng } from '../prng.ts';
import { TRY_CANCEL_REASON } from './observations.ts';
import type { Plan } from './plans.ts';
import { CALLBACK_URL } from './process.ts';
import { Program } from './program.ts';
import { submitSaga, type WorkflowDeps } from './workflows.ts';
import type { World } from './world.ts';

type Deps = Omit<WorkflowDeps, 'readsNewSignals'>;

export class Application {
  worker: Program;
  /** Sends the users' requests, and gets no callbacks. */
  #frontEnd: Program;
  readonly #world: World;
  readonly #deps: Deps;

  constructor(world: World, deps: Deps) {
    this.#world = world;
    this.#deps = deps;
    this.worker = this.#newWorker();
    this.#frontEnd = this.#newFrontEnd();
  }

  start(): void {
    const world = this.#world;
    for (const plan of this.#deps.plans.roots)
      world.spawn(() => this.#use(plan, world.random.split(`user ${plan.gid}`)));
    if (!world.has('programKills')) return;
    world.repeatWhileFaulty('program kills', 12_000, async (random) => {
      world.note('program.kill');
      this.worker.kill();
      await world.sleep(random.pick([100, 3_000, 15_000]));
      this.deploy();
    });
  }

  deploy(): void {
    this.worker.kill();
    this.worker = this.#newWorker();
  }

  /** Before a restore, no client may still be retrying a request (docs/operations/restore.md). */
  restart(): void {
    this.deploy();
    this.#frontEnd.kill();
    this.#frontEnd = this.#newFrontEnd();
  }

  async cancel(plan: Plan): Promise<void> {
    if (!plan.isSaga) await this.#request('cancel', plan.gid, this.#cancel(plan));
  }

  async startAgain(plan: Plan): Promise<void> {
    await this.#request('reuse', plan.gid, this.#begin(plan, this.#world.random.split(plan.gid)));
  }

  #newWorker(): Program {
    const readsNewSignals = !this.#world.isFaulty;
    return new Program(this.#world, 'worker', { ...this.#deps, readsNewSignals });
  }

  #newFrontEnd(): Program {
    return new Program(this.#world, 'front end', { ...this.#deps, readsNewSignals: true });
  }

  async #use(plan: Plan, random: Prng): Promise<void> {
    const world = this.#world;
    await world.sleep(random.between(0, 4_000));
    this.#deps.observations.startedMs.set(plan.gid, world.nowMs);
    const collects = plan.runs.flat().some(({ kind }) => kind === 'collect');
    const hasSignal = collects && world.has('signalWithStart');
    const isStarted = hasSignal
      ? await this.#send(plan, `${plan.gid}-first`, true)
      : await this.#request('start', plan.gid, this.#begin(plan, random));
    if (plan.isSaga) return;
    // After a restore that has lost the start, it would run the workflow again.
    const repeatsStart = hasSignal && isStarted && !world.has('restores');
    if (collects) world.spawn(() => this.#signal(plan, random.split('signals'), repeatsStart));
    if (!world.has('cancellations') || random.chance(0.4)) return;
    await world.sleep(random.exponential(8_000));
    await this.cancel(plan);
  }

  #begin(plan: Plan, random: Prng): Promise<unknown> {
    const { client, workflows } = this.#frontEnd;
    const options = { gid: plan.gid, ...this.#deps.plans.concurrencyOf(plan.gid) };
    if (plan.isSaga) return submitSaga(client, plan, this.#deps.plans);
    return random.chance(0.5)
      ? client.startWorkflow(workflows.of(plan), 0, { ...options, callback: CALLBACK_URL })
      : this.worker.worker.start(this.worker.workflows.of(plan), 0, options);
  }

  async #cancel(plan: Plan): Promise<void> {
    const handle = this.#handleOf(plan);
    const { state } = await (this.#deps.plans.isAllOrNothing
      ? handle.tryCancel(TRY_CANCEL_REASON)
      : handle.cancel());
    this.#world.note(`cancellation.${state}`, plan.gid);
    if (state === 'accepted')
      this.#deps.observations.cancellations.push({ gid: plan.gid, atMs: this.#world.nowMs });
  }

  async #signal(plan: Plan, random: Prng, withStart: boolean): Promise<void> {
    const world = this.#world;
    for (let count = 1 + random.int(4); count > 0; count--) {
      await world.sleep(random.exponential(5_000));
      if (!world.isFaulty) return;
      const isNew = world.has('unreadableSignals') && random.chance(0.3);
      await this.#send(plan, `${plan.gid}-${count}${isNew ? '-new' : ''}`, withStart);
    }
  }

  /** Whether the cluster has accepted the signal. */
  async #send(plan: Plan, item: string, withStart: boolean): Promise<boolean> {
    const { gid } = plan;
    const { client, workflows } = this.#frontEnd;
    const { signalTimes } = this.#deps.observations;
    const options = { gid, callback: CALLBACK_URL, ...this.#deps.plans.concurrencyOf(gid) };
    signalTimes.push(this.#world.nowMs);
    const sent = withStart
      ? client.signalWithStart(workflows.of(plan), 0, 'item', item, options)
      : this.#handleOf(plan).signal('item', item);
    const isAccepted = await this.#request(withStart ? 'signalWithStart' : 'signal', item, sent);
    const atMs = this.#world.nowMs;
    if (isAccepted) this.#deps.observations.acceptedSignals.push({ gid, item, atMs });
    signalTimes.push(atMs);
    return isAccepted;
  }

  #handleOf(plan: Plan) {
    const { client, workflows } = this.#frontEnd;
    return client.workflow(workflows.of(plan), plan.gid);
  }

  /** Whether the cluster has accepted it. */
  async #request(kind: string, subject: string, request: Promise<unknown>): Promise<boolean> {
    try {
      await request;
      this.#world.note(`${kind}.accepted`, subject);
      return true;
    } catch (error) {
      const isOfSdk = error instanceof Error && 'outcome' in error;
      if (!isOfSdk || (error instanceof UsageError && !error.message.includes('closed')))
        throw error;
      this.#world.note(`${kind}.failed`, `${subject} ${error.message.slice(0, 200)}`);
      return false;
    }
  }
}
