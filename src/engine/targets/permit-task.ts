// The leader's task that moves the queues of workflows at limited targets (execution/permits). All
// its state is replicated, so the next leader goes on where it stopped. Without a queue it does
// nothing.

import type { Cancel, Clock } from '../../base/ports.ts';
import { inviteWorkflows } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { PERMIT_ACCOUNTS, PERMIT_QUEUES, PermitLedger, TARGETS } from '../execution/index.ts';
import type { Admin } from '../operations/index.ts';

interface PermitTaskPorts {
  readonly term: number;
  readonly clock: Pick<Clock, 'after'>;
  readonly nowMs: () => number;
  readonly admin: Pick<Admin, 'state' | 'propose'>;
  readonly watch: (collection: { readonly name: string }, listener: () => void) => void;
}

const TARGETS_AT_ONCE_MAX = 16;
/** Bounds the commands and the reads in a second. */
const LOOK_GAP_MS = 2;
const LOOK_GAP_MS_PER_TARGET = 0.5;
/**
 * The longest interval, also used after a failed proposal. Cluster time can run faster than the
 * clock of this node.
 */
const LOOK_MS_MAX = 1_000;

export class PermitTask {
  readonly #ports: PermitTaskPorts;
  #cancel: Cancel | undefined;
  #state: 'idle' | 'soon' | 'proposing' | 'stopped' = 'idle';
  /** The targets in round-robin order. */
  #targets: readonly string[] = [];

  constructor(ports: PermitTaskPorts) {
    this.#ports = ports;
    ports.watch(PERMIT_QUEUES, () => {
      const waited = new Set(PERMIT_QUEUES.names(ports.admin.state));
      this.#targets = [...new Set([...this.#targets.filter((one) => waited.has(one)), ...waited])];
      this.#lookSoon();
    });
    for (const collection of [PERMIT_ACCOUNTS, TARGETS])
      ports.watch(collection, () => this.#lookSoon());
  }

  stop(): void {
    this.#state = 'stopped';
    this.#cancel?.();
  }

  #lookSoon(): void {
    if (this.#state !== 'idle' || this.#targets.length === 0) return;
    this.#state = 'soon';
    this.#lookIn(LOOK_GAP_MS + LOOK_GAP_MS_PER_TARGET * (this.#targets.length - 1));
  }

  #lookIn(delayMs: number): void {
    this.#cancel?.();
    this.#cancel = this.#ports.clock.after(Math.ceil(delayMs), () => this.#look());
  }

  #look(): void {
    const { admin, nowMs, term } = this.#ports;
    const timeMs = Math.floor(nowMs());
    const ready: string[] = [];
    let nextMs = timeMs + LOOK_MS_MAX;
    for (const target of this.#targets) {
      const ledger = new PermitLedger(admin.state, target, { timeMs, term });
      if (ledger.isOfEarlierTerm || ledger.nextQueue() !== undefined) ready.push(target);
      else nextMs = Math.min(nextMs, ledger.nextChangeMs());
      if (ready.length === TARGETS_AT_ONCE_MAX) break;
    }
    this.#state = ready.length > 0 ? 'proposing' : 'idle';
    if (ready.length > 0) void this.#invite(ready);
    else if (this.#targets.length > 0) this.#lookIn(Math.max(LOOK_GAP_MS, nextMs - timeMs));
  }

  async #invite(targets: readonly string[]): Promise<void> {
    const { admin } = this.#ports;
    // Rotate, because the first target may use up the read budget of the command.
    this.#targets = [...this.#targets.filter((one) => one !== targets[0]), ...targets.slice(0, 1)];
    const { kind } = await admin.propose(inviteWorkflows, { targets }, { actor: CLUSTER_ACTOR });
    if (this.#state === 'stopped') return;
    this.#state = kind === 'done' ? 'idle' : 'soon';
    if (kind === 'done') this.#lookSoon();
    else this.#lookIn(LOOK_MS_MAX);
  }
}
