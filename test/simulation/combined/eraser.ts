// An operator who erases any transaction at any moment, and the oracle for that.

import { InvariantViolated } from '../violation.ts';
import type { Application } from './application.ts';
import type { Operator, OperatorDeps } from './operator.ts';
import { isWithin, type Plan, rootOf } from './plans.ts';

interface Deps extends OperatorDeps {
  readonly operator: Operator;
  readonly application: Application;
}

/** Longer than any call that a force stop has left in flight can take to arrive. */
const SETTLE_MS = 30_000;

export class Eraser {
  readonly #deps: Deps;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  start(): void {
    const { world, plans } = this.#deps;
    if (!world.has('erasure')) return;
    world.repeatWhileFaulty('erasures', 5_000, (random) =>
      this.#erase(random.pick([...plans.all.keys()]), random.chance(0.3)),
    );
  }

  /** Erases what is left, and starts it all again. Call it after the other checks. */
  async finish(): Promise<void> {
    const { world, plans, observations, ledger, application, api } = this.#deps;
    const roots = plans.roots.filter(({ gid }) => observations.endOf(gid) !== undefined);
    for (const { gid } of roots) if (!(await this.#erase(gid, false))) await this.#erase(gid, true);
    await world.sleep(SETTLE_MS);
    const erasedMs = world.nowMs;
    for (const root of roots) {
      for (const { gid } of this.#familyOf(root.gid)) {
        const { body } = await api.request<{ branches: unknown[] }>(`/api/dtmsvr/query?gid=${gid}`);
        if (body?.branches.length) throw new InvariantViolated('ERASED', `${gid} is still stored`);
      }
      await application.startAgain(root);
    }
    await world.sleep(SETTLE_MS);
    for (const step of roots.flatMap(({ gid }) => plans.stepsWithin(gid)))
      if (ledger.of(step).calls.some(({ atMs }) => atMs > erasedMs))
        throw new InvariantViolated('ERASED', `${step.id} was called after its erasure`);
  }

  #familyOf(gid: string): readonly Plan[] {
    return [...this.#deps.plans.all.values()].filter((plan) => isWithin(plan.gid, rootOf(gid)));
  }

  /** A compensation that was in flight at a force stop can still end the doubt. */
  #isInDoubt({ gid }: Plan): boolean {
    const { observations, plans, ledger } = this.#deps;
    const end = observations.endOf(gid);
    if (end?.outcome !== 'unknown') return false;
    const steps = plans.stepsWithin(gid);
    const isUndoneLater = steps.some((step) =>
      ledger.of(step).undone.some((atMs) => atMs > end.atMs),
    );
    return !isUndoneLater || steps.some((step) => ledger.stands(step));
  }

  /** Whether it has erased something. */
  async #erase(gid: string, force: boolean): Promise<boolean> {
    const { world, api, operator, observations } = this.#deps;
    const input = { gids: [gid], force };
    const preview = await api.request<{ count: number }>('/v1/erasures', {
      ...input,
      dryRun: true,
    });
    if (!preview.body?.count) return false;
    // The other oracles need the full reports, which only exist until then.
    const lossCount = observations.losses.length;
    await operator.unfinished();
    if (observations.losses.length > lossCount) return false;
    if (observations.endOf(rootOf(gid)) === undefined) return false;
    const { body } = await api.request<{ count: number }>('/v1/erasures', input);
    if (!body?.count) return false;
    world.note(force ? 'erasure.forced' : 'erasure', gid);
    const doubted = this.#familyOf(gid).find((plan) => this.#isInDoubt(plan));
    if (!force && doubted !== undefined && observations.losses.length === 0)
      throw new InvariantViolated('ERASED', `${doubted.gid} was erased without force`);
    return true;
  }
}
