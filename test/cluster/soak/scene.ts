// What the faults and chores of a run work with.

import type { Prng } from '../../simulation/prng.ts';
import type { Waiter } from '../chaos/rig/timeouts.ts';
import type { Cluster } from './cluster/cluster.ts';
import type { Site } from './cluster/site.ts';
import type { Bank } from './load/bank.ts';
import type { Ledger } from './load/ledger.ts';
import type { Load } from './load/load.ts';
import type { WorkerProcess } from './load/worker-process.ts';

export interface Scene {
  readonly site: Site;
  readonly cluster: Cluster;
  readonly bank: Bank;
  readonly worker: WorkerProcess;
  readonly load: Load;
  readonly ledger: Ledger;
  readonly waiter: Waiter;
  readonly random: Prng;
  /** Writes a line into events.log. */
  readonly note: (text: string) => void;
}

/** It begins with a healthy cluster, and undoes whatever harm it does. */
export type SoakEvent = (scene: Scene) => Promise<void>;

export async function served({ load, waiter }: Scene, when: string): Promise<void> {
  const nowMs = performance.now();
  await waiter.until(`a new saga is acknowledged ${when}`, async () => load.newestSentMs > nowMs);
}
