// An operator who pauses and limits services, and makes any repair that the cluster offers, after
// its preview. The repairs may be unwise, but an outcome that they record is true to the ledger.

import type { Prng } from '../prng.ts';
import type { Api } from './api.ts';
import type { Ledger } from './ledger.ts';
import { isFinal, type Observations, type Preview, type Repair } from './observations.ts';
import { isWithin, type Plan, type Plans, rootOf, type Step } from './plans.ts';
import { urlOf } from './services.ts';
import type { World } from './world.ts';

export interface OperatorDeps {
  readonly world: World;
  readonly plans: Plans;
  readonly ledger: Ledger;
  readonly observations: Observations;
  readonly api: Api;
}

interface Call {
  readonly branchId: string;
  readonly op: string;
}

interface Offer {
  readonly action: string;
  readonly possible: boolean;
  readonly branches: readonly Call[];
}

const TARGETS = ['bank', 'wallet'];
/** `release` and `reverse` are part of a restore (disasters.ts). */
const ACTIONS = [
  'abort',
  'abort',
  'force-stop',
  'retry',
  'resolve-branch',
  'resolve-branch',
  'edit-branch',
  'edit-headers',
];

export class Operator {
  readonly #deps: OperatorDeps;
  readonly #random: Prng;
  #repairCount = 0;

  constructor(deps: OperatorDeps) {
    this.#deps = deps;
    this.#random = deps.world.random.split('operator');
  }

  start(): void {
    const { world } = this.#deps;
    if (world.has('pauses')) world.spawn(() => this.#pause(world.random.split('pauses')));
    if (world.has('pauseRules'))
      world.repeatWhileFaulty('pause rules', 3_000, (random) => this.#pauseFamily(random));
    if (world.has('limits'))
      world.repeatWhileFaulty('limits', 10_000, (random) => {
        const limit = random.pick([{ concurrency: 1 }, { callsPerSecond: 0.3 }]);
        return this.#target(random.pick(TARGETS), 'limits', { ...limit, force: true });
      });
    if (world.has('repairs')) world.repeatWhileFaulty('repairs', 4_000, () => this.#repairAny());
  }

  /** Gives up on its transaction or a relative at the worst moment: a pivot is on its way. */
  async interrupt({ plan }: Step): Promise<void> {
    const random = this.#random;
    const relative = random.pick(this.#deps.plans.stepsWithin(rootOf(plan.gid))).plan;
    const gid = random.pick([plan.gid, rootOf(plan.gid), relative.gid]);
    await this.repair(gid, random.pick(['abort', 'abort', 'force-stop']));
  }

  async resumeAll(): Promise<void> {
    if (this.#deps.world.has('pauses')) for (const target of TARGETS) await this.#resume(target);
    if (!this.#deps.world.has('pauseRules')) return;
    // A restore can bring a rule back.
    for (const { gid } of this.#deps.plans.roots)
      await this.#deps.api.demand(this.#deps.world, '/v1/pauses/resume', { gid });
  }

  async #pauseFamily(random: Prng): Promise<void> {
    const { world, plans, api } = this.#deps;
    const { gid } = random.pick(plans.roots);
    const action = random.pick(['', '', '/resume']);
    const { body } = await api.request(`/v1/pauses${action}`, { gid });
    if (body !== undefined) world.note(action === '' ? 'rule.pause' : 'rule.resume', gid);
  }

  async releaseKeptKey(): Promise<void> {
    const { world, api } = this.#deps;
    if (!world.has('concurrencyKeys')) return;
    const { body } = await api.request<{ holder: string; kept: boolean }>('/v1/concurrency-keys/k');
    if (body?.kept !== true) return;
    await api.request('/v1/concurrency-keys/k/release', { holder: body.holder });
    world.note('key.released', body.holder);
  }

  /** Reads the status of all that may have changed, and returns the transactions that go on. */
  async unfinished(): Promise<readonly Plan[]> {
    const { plans, observations, api } = this.#deps;
    const unfinished: Plan[] = [];
    for (const plan of plans.all.values()) {
      if (observations.endOf(plan.gid) !== undefined) continue;
      const status = await api.statusOf(plan);
      if (status !== 'absent' && !isFinal(status)) unfinished.push(plan);
    }
    return unfinished;
  }

  /** Does what a stuck transaction needs to end. */
  async unblock({ gid, isSaga }: Plan): Promise<void> {
    const { plans, ledger } = this.#deps;
    // A barrier refuses a step that was compensated before a restore.
    const isRefused = (step: Step): boolean =>
      step.isDeclined ||
      (step.service === 'wallet' && ledger.of(step).calls.some(({ isUndo }) => isUndo));
    const cannotGoOn = (step: Step): boolean =>
      isRefused(step) && step.follows.some((earlier) => earlier.isPivot && ledger.stands(earlier));
    if (isSaga && plans.stepsOf(gid).some(cannotGoOn)) return this.repair(gid, 'force-stop');
    const offer = (await this.offers(gid)).find(({ action }) => action === 'resolve-branch');
    // In any order, because each repair retries the other calls, which then cannot be resolved.
    const calls = this.#random.shuffle(offer?.branches ?? []);
    for (const call of calls) await this.#resolve(gid, call, false);
  }

  async offers(gid: string): Promise<readonly Offer[]> {
    const { body } = await this.#deps.api.request<{ actions: Offer[] }>(
      `/v1/transactions/${gid}/repairs`,
    );
    return body?.actions.filter(({ possible }) => possible) ?? [];
  }

  #optionsOf(gid: string, action: string, { outcome }: Repair['input']) {
    const isRoot = gid === rootOf(gid);
    const failsIt = action === 'abort' || action === 'force-stop' || outcome === 'refused';
    const mayRollBackParent = failsIt && !isRoot && this.#random.chance(0.7);
    const isAllOrNothing = this.#deps.plans.isAllOrNothing && action === 'abort' && isRoot;
    return {
      ...(mayRollBackParent && { rollBackParent: true }),
      ...(isAllOrNothing && { allOrNothing: true }),
      ...(action === 'abort' && !isAllOrNothing && this.#repairCount % 2 === 0 && { now: true }),
    };
  }

  /** `isStillRight` is asked between the preview and the repair. */
  async repair(
    gid: string,
    action: string,
    fields: Repair['input'] & Partial<Call> = {},
    isStillRight = () => true,
  ): Promise<void> {
    const { world, api, observations, plans } = this.#deps;
    const path = `/v1/transactions/${gid}/${action}`;
    const reason = `(repair ${++this.#repairCount})`;
    const input = { ...fields, reason, ...this.#optionsOf(gid, action, fields) };
    const { body: preview, refusal: whyNot = '' } = await api.request<Preview>(path, {
      ...input,
      dryRun: true,
    });
    if (preview === undefined) world.note('repair.impossible', `${gid} ${action} ${whyNot}`);
    if (preview?.changed !== true) return;
    await world.sleep(this.#random.pick([10, 10, 1_000]));
    if (!isStillRight()) return;
    const { body: result, refusal } = await api.request<Preview>(path, {
      ...input,
      planHash: preview.planHash,
    });
    world.note(
      `repair.${refusal === undefined ? action : 'refused'}`,
      `${gid} ${JSON.stringify(input)} ${refusal ?? ''}`,
    );
    if (refusal !== undefined || result?.changed === false) return;
    const step = plans.stepAt(gid, fields.branchId ?? '');
    observations.repairs.push({
      gid,
      action,
      reason,
      step,
      input,
      preview,
      result,
      atMs: world.nowMs,
    });
    const plan = plans.all.get(gid);
    if (plan !== undefined) await api.statusOf(plan);
  }

  async #repairAny(): Promise<void> {
    const { plans, observations } = this.#deps;
    const random = this.#random;
    const open = [...plans.all.keys()].filter(
      (gid) => !observations.reports.some((one) => isWithin(gid, one.gid) && isFinal(one.status)),
    );
    if (open.length === 0) return;
    const [gid, action] = [random.pick(open), random.pick(ACTIONS)];
    const offer = (await this.offers(gid)).find((one) => one.action === action);
    if (offer === undefined) return;
    if (offer.branches.length === 0) {
      const fields: object = action === 'edit-headers' ? { headers: { 'x-tenant': 'new' } } : {};
      return this.repair(gid, action, fields);
    }
    const call = random.pick(offer.branches);
    if (action === 'resolve-branch') return this.#resolve(gid, call, random.chance(0.5));
    const step = plans.stepAt(gid, call.branchId);
    const edit = step && { ...call, url: urlOf(step, call.op === 'action' ? 'v2/do' : 'v2/undo') };
    if (edit !== undefined) await this.repair(gid, action, edit);
  }

  async #resolve(gid: string, call: Call, givesUp: boolean): Promise<void> {
    const step = this.#deps.plans.stepAt(gid, call.branchId);
    if (step === undefined) return;
    this.#deps.ledger.of(step).isResolved = true;
    const ask = (): string | undefined => this.#outcomeOf(step, call.op === 'action', givesUp);
    const outcome = ask();
    if (outcome === undefined) return;
    const fields = { ...call, outcome, ...(outcome === 'succeeded' && { response: '{}' }) };
    await this.repair(gid, 'resolve-branch', fields, () => ask() === outcome);
  }

  /** What the service says of the call. Undefined: it cannot tell yet. */
  #outcomeOf(step: Step, isAction: boolean, givesUp: boolean): string | undefined {
    const { done, undone, calls, inflightCount } = this.#deps.ledger.of(step);
    if ((isAction ? done : undone).length > 0) return 'succeeded';
    if (inflightCount > 0) return undefined;
    return isAction && (givesUp || (step.isDeclined && calls.length > 0)) ? 'refused' : 'not-done';
  }

  async #pause(random: Prng): Promise<void> {
    const { world, observations } = this.#deps;
    const service = random.pick(['bank', ...TARGETS]);
    await world.sleep(random.pick([0, 0, 0, 5_000]));
    if (await this.#target(service, 'pause', { force: true }))
      observations.pauses.push({ service, fromMs: world.nowMs, untilMs: Number.POSITIVE_INFINITY });
    await world.sleep(random.between(5_000, 40_000));
    if (world.isFaulty && random.chance(0.6))
      await this.#job(random.pick(['abort', 'abort', 'retry']));
    await this.#resume(service);
  }

  async #job(action: string): Promise<void> {
    const { world, api } = this.#deps;
    const job = { action, all: true, id: action };
    const preview = await api.request<Pick<Preview, 'planHash'>>('/v1/jobs', {
      ...job,
      dryRun: true,
    });
    const { body } = await api.request('/v1/jobs', { ...job, planHash: preview.body?.planHash });
    if (body !== undefined) world.note(`job.${action}`);
    await world.sleep(1_000);
    await this.unfinished();
  }

  async #resume(service: string): Promise<void> {
    const { world, observations } = this.#deps;
    for (const pause of observations.pauses) pause.untilMs = Math.min(pause.untilMs, world.nowMs);
    await this.#target(service, 'resume', {});
  }

  async #target(service: string, action: string, input: object): Promise<boolean> {
    const { world, api } = this.#deps;
    const { body } = await api.request(
      `/v1/targets/${encodeURIComponent(`http://${service}`)}/${action}`,
      input,
    );
    if (body !== undefined) world.note(`target.${action}`, `${service} ${JSON.stringify(input)}`);
    return body !== undefined;
  }
}
