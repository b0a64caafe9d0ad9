// An operator pauses and resumes services and paths. A node that has applied a pause writes no request there.

import {
  changeTarget,
  changeTargetPath,
  type TargetChange,
} from '../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../src/engine/commands/index.ts';
import { allRulesOf, pauseOf, TARGETS, targetAsOf } from '../../../src/engine/execution/index.ts';
import type { BranchCall } from '../../../src/engine/targets/index.ts';
import { calledPathOf, targetNameOf } from '../../../src/engine/transaction/index.ts';
import type { Prng } from '../prng.ts';
import type { ReplicaHost } from '../replica-host.ts';
import { repeatWhileFaulty, type Scenario, type ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

export class Pauses implements Scenario {
  readonly stats = { 'target.changes': 0 };
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  /** The targets of the latest calls: a pause of one of them meets calls that are on their way. */
  #busy: { readonly target: string; readonly path: string }[] = [];

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
  }

  start(): void {
    const random = this.#random;
    repeatWhileFaulty(this.#world, random, 700, async () => {
      if (this.#busy.length === 0) return;
      const { target, path: own } = random.pick(this.#busy);
      const path = random.chance(0.4) ? own : undefined;
      const forMs = random.pick([null, null, null, 300, 2_000]);
      this.#change(target, { kind: 'pause', forMs }, path);
      await this.#world.client.pause(random.pick([50, 500, 8_000]));
      if (forMs === null) this.#change(target, { kind: 'resume' }, path);
    });
  }

  called({ nodeId, replica }: ReplicaHost, { gid, url, protocol }: BranchCall): void {
    const target = targetNameOf(url);
    const path = calledPathOf(protocol, url);
    this.#busy = [...this.#busy.slice(-9), { target, path }];
    const record = replica && TARGETS.get(replica.admin.state, target);
    if (replica && record && pauseOf(targetAsOf(record, replica.raft.logTimeNowMs()), path))
      throw new InvariantViolated('PAUSE', `n${nodeId} calls ${target} for ${gid} during a pause`);
  }

  /** A resume may have been lost, or may have overtaken its pause. */
  missing(): string | undefined {
    const state = this.#world.faults.leader()?.replica?.admin.state;
    if (state === undefined) return 'there is no leader';
    const paused = TARGETS.all(state).flatMap((record) =>
      allRulesOf(record)
        .filter(({ pause }) => pause?.untilMs === null)
        .map(({ path }) => ({ target: record.target, path })),
    );
    for (const { target, path } of paused) this.#change(target, { kind: 'resume' }, path);
    return paused.length === 0 ? undefined : 'a target is paused';
  }

  #change(target: string, change: TargetChange, path: string | undefined): void {
    const { nodeId, replica, process } = this.#random.pick(this.#world.hosts);
    if (replica === undefined || process.paused) return;
    this.#world.note(nodeId, 'direct', `${change.kind} ${target}${path ?? ''}`);
    const command = path === undefined ? changeTarget : changeTargetPath;
    void replica.admin
      .propose(command, { target, path, change }, { actor: CLUSTER_ACTOR })
      .then(({ kind }) => {
        if (kind === 'done') this.stats['target.changes'] += 1;
      });
  }
}
