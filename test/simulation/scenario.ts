// What a level adds to a run of whole replicas: faults or operators of its own, each with the checks for them.

import type { AppliedEntry } from '../../src/engine/commands/index.ts';
import type { EngineFeature } from '../../src/engine/replica/index.ts';
import type { BranchCall } from '../../src/engine/targets/index.ts';
import type { LedgerEntry } from './bank.ts';
import type { Client } from './client.ts';
import type { Oracle } from './oracle.ts';
import type { Prng } from './prng.ts';
import type { Promises } from './promises.ts';
import type { ReferenceState } from './reference-state.ts';
import type { ReplicaFaults } from './replica-faults.ts';
import type { ReplicaHost } from './replica-host.ts';
import type { Participants } from './sim-participants.ts';
import type { VirtualTime } from './virtual-time.ts';

export interface ScenarioWorld {
  readonly time: VirtualTime;
  readonly hosts: readonly ReplicaHost[];
  readonly faults: ReplicaFaults;
  readonly participants: Participants;
  readonly client: Client;
  readonly oracle: Oracle;
  readonly reference: ReferenceState;
  readonly promises: Promises;
  /** A force stop may cost money, so only some runs have them. */
  readonly mayForceStop: boolean;
  note(nodeId: number, event: string, detail: string): void;
  fail(error: unknown): void;
}

export interface Scenario {
  readonly stats: Readonly<Record<string, number>>;
  /** A feature that the nodes have for it. Called at each start of a process. */
  featureAt?(host: ReplicaHost): EngineFeature;
  /** The faults begin. */
  start(): void;
  /** Once for each entry, after the oracle has seen it. */
  applied?(entry: AppliedEntry): void;
  /** A node writes a request. */
  called?(host: ReplicaHost, call: BranchCall): void;
  /** An effect gets past a barrier. */
  effect?(entry: LedgerEntry): void;
  /** Asked repeatedly when the faults are over: what has still to happen. */
  missing?(): string | undefined;
  /** As `missing`, but asked only when every transaction has ended. */
  missingAtEnd?(): string | undefined;
}

/** Runs `step` again and again, with random pauses, until the faults are over. The run waits for the last one. */
export function repeatWhileFaulty(
  { client, participants }: ScenarioWorld,
  random: Prng,
  meanMs: number,
  step: () => void | Promise<void>,
): void {
  client.launch(async () => {
    for (;;) {
      await client.pause(Math.min(random.exponential(meanMs), 3 * meanMs));
      if (!participants.faulty) return;
      await step();
    }
  });
}
