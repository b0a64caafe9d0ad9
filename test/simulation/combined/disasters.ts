// What happens to the cluster, one thing at a time: changes of leader, restores, recoveries and
// moved directories. After each, the operator follows docs/operations/restore.md.

import type { Prng } from '../prng.ts';
import type { Application } from './application.ts';
import type { Cluster } from './cluster.ts';
import type { Operator, OperatorDeps } from './operator.ts';
import { checkSchedulesListed } from './problems.ts';
import { DELIVERY_MS_MAX, KEY_LIFETIME_MS } from './services.ts';

interface Deps extends OperatorDeps {
  readonly cluster: Cluster;
  readonly application: Application;
  readonly operator: Operator;
  /** Runs the oracle. */
  readonly check: () => void;
}

interface Quarantine {
  readonly unfinished: readonly { readonly gid: string; readonly uncertain: boolean }[];
}

/** How far a surviving follower may lag its leader. */
const FOLLOWER_LAG_MS = 1_000;

export class Disasters {
  readonly #deps: Deps;
  readonly #random: Prng;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#random = deps.world.random.split('disasters');
  }

  async run(): Promise<void> {
    const { world } = this.#deps;
    const random = this.#random;
    if (world.has('restores')) {
      await this.#work(random.between(2_000, 10_000));
      await (random.chance(0.75) ? this.#restore() : this.#replaceAnyhow());
      for (let count = random.pick([0, 1, 1, 2]); count > 0; count--) {
        // The next one meets a quarantine, transactions on hold, or released ones.
        if (random.chance(0.5)) await this.#reconcile();
        if (random.chance(0.5)) await this.#endQuarantine();
        await world.sleep(random.between(0, 2_000));
        await this.#replaceAnyhow();
      }
      if (random.chance(0.3)) await this.#endQuarantine();
      await this.#reconcile();
      await this.#endQuarantine();
    }
    await this.#work(world.has('restores') ? 15_000 : 40_000);
  }

  /** Lets the cluster run, perhaps under changing leaders. */
  async #work(durationMs: number): Promise<void> {
    const { world, cluster } = this.#deps;
    const random = this.#random;
    const untilMs = world.nowMs + durationMs;
    for (let count = world.has('leaderChanges') ? 2 : 0; count > 0; count--) {
      const delayMs = random.exponential(8_000);
      if (world.nowMs + delayMs >= untilMs) break;
      await world.sleep(delayMs);
      if (random.chance(0.7) && (await cluster.transferLeadership()))
        world.note('cluster.transfer');
      else {
        world.note('cluster.kill');
        await cluster.killLeader(random.pick([100, 100, 3_000, KEY_LIFETIME_MS]));
      }
    }
    await world.sleep(untilMs - world.nowMs);
  }

  #replaceAnyhow(): Promise<void> {
    return this.#random.pick([() => this.#restore(), () => this.#move(), () => this.#recover()])();
  }

  async #restore(): Promise<void> {
    const { world, cluster, observations } = this.#deps;
    const backupMs = world.nowMs;
    world.note('cluster.backup');
    const backup = await cluster.backUp();
    if (observations.losses.length > 0 && this.#random.chance(0.5)) {
      await this.#reconcile();
      await this.#endQuarantine();
    }
    await this.#work(this.#random.between(0, 12_000));
    await this.#outage('restore', backupMs);
    await cluster.restore(backup);
  }

  async #recover(): Promise<void> {
    const disks = await this.#outage('recover', this.#deps.world.nowMs - FOLLOWER_LAG_MS);
    await this.#deps.cluster.recover(this.#random.pick(disks));
  }

  async #move(): Promise<void> {
    const { cluster, api } = this.#deps;
    await cluster.startOnCopies(await this.#outage('move'));
    // The cluster must refuse this if an earlier restore is still to be reconciled.
    if (this.#random.chance(0.3)) await api.request('/v1/quarantine/release', { moved: true });
  }

  async #outage(kind: string, lostSinceMs?: number) {
    const { world, cluster, application, observations, check } = this.#deps;
    world.note(`cluster.${kind}`);
    const disks = cluster.killAll();
    application.restart();
    await world.sleep(DELIVERY_MS_MAX + this.#random.pick([1_000, KEY_LIFETIME_MS]));
    check();
    if (lostSinceMs !== undefined) observations.loseSince(lostSinceMs);
    return disks;
  }

  async #reconcile(): Promise<void> {
    const { world, api, operator, plans, ledger, observations } = this.#deps;
    const wasRolledBack = (gid: string): boolean =>
      plans.stepsOf(gid).some((step) => ledger.of(step).calls.some(({ isUndo }) => isUndo));
    for (const gid of await this.#uncertain()) {
      if (wasRolledBack(gid)) {
        // The operator may overlook that.
        if (this.#random.chance(0.6)) await operator.repair(gid, 'abort');
      } else if (
        this.#random.chance(0.3) &&
        (await operator.offers(gid)).some(({ action }) => action === 'reverse')
      )
        await operator.repair(gid, 'reverse');
    }
    if (this.#random.chance(0.5)) {
      const includeWaiting = !observations.signalTimes.some((atMs) => observations.isLost(atMs));
      const job = {
        action: 'release',
        all: true,
        includeWaiting,
        id: `job-${Math.floor(world.nowMs)}`,
      };
      if ((await api.request('/v1/jobs', job)).body !== undefined) world.note('job.release');
      await world.sleep(1_000);
    }
    for (let gids = await this.#uncertain(); gids.length > 0; gids = await this.#uncertain())
      for (const gid of gids) await operator.repair(gid, 'release');
  }

  async #uncertain(): Promise<readonly string[]> {
    const { body } = await this.#deps.api.request<Quarantine>('/v1/quarantine');
    return (
      body?.unfinished.flatMap(({ gid, uncertain }) => (uncertain ? gid : [])) ?? this.#uncertain()
    );
  }

  async #endQuarantine(): Promise<void> {
    const { world, api } = this.#deps;
    while ((await api.request('/v1/quarantine/release', {})).body === undefined)
      await world.sleep(1_000);
    world.note('cluster.release');
    await checkSchedulesListed(this.#deps);
  }
}
