// Tracks which worker has each workflow that a queue has assigned. That record is a claim. It lasts
// from the reservation until the run ends, which the changes of the workflow's state reveal.

import { isRejected } from '../patterns/index.ts';
import { isFinal, type Transaction } from '../transaction/index.ts';
import { Rejections } from './rejections.ts';
import type { Audience } from './wait-list.ts';
import type { Worker } from './worker.ts';

export class Claims {
  readonly rejections: Rejections;
  readonly #workers = new Map<string, Worker>();
  readonly #onRoom: (worker: Worker) => void;

  /** `onRoom` is called when a worker may be able to take another workflow. */
  constructor(rejectionsMax: number, onRoom: (worker: Worker) => void) {
    this.rejections = new Rejections(rejectionsMax);
    this.#onRoom = onRoom;
  }

  add(gid: string, worker: Worker, audience: Audience, nowMs: number): void {
    this.delete(gid);
    if (audience.kind !== 'workflow') return;
    this.#workers.set(gid, worker);
    worker.load.add(gid, audience, nowMs);
  }

  delete(gid: string): void {
    const worker = this.#workers.get(gid);
    if (worker === undefined) return;
    this.#workers.delete(gid);
    worker.load.delete(gid);
    this.#onRoom(worker);
  }

  /**
   * Updates the workflow's claim after a change of its state. `isDelivered` is true if this change
   * has ended the workflow's delivery, for example by granting the lease.
   */
  changed(gid: string, after: Transaction | undefined, isDelivered: boolean, nowMs: number): void {
    const isOver = after === undefined || isFinal(after.state.status);
    if (isOver || !isRejected(after)) this.rejections.delete(gid);
    const worker = this.#workers.size === 0 ? undefined : this.#workers.get(gid);
    const claim = worker?.load.claims.get(gid);
    if (worker === undefined || claim === undefined) return;
    if (claim.run === undefined && !isDelivered) return;
    const { suspicion } = claim;
    if (after !== undefined && worker.load.follow(claim, after, nowMs) && !isOver) {
      if (claim.suspicion !== suspicion) this.#onRoom(worker);
      return;
    }
    if (!isOver && isRejected(after)) this.rejected(gid);
    this.delete(gid);
  }

  /**
   * If the claim's run had the lease, ends the claim, and records that its worker has rejected the
   * workflow.
   */
  rejected(gid: string): void {
    const worker = this.#workers.get(gid);
    const claim = worker?.load.claims.get(gid);
    if (worker === undefined || claim?.run === undefined) return;
    this.rejections.add(gid, worker.serial, claim.audience.rejectedBy === undefined);
    this.delete(gid);
  }

  /** Deletes the worker's claims whose leases have expired by `nowMs`. */
  expire({ load }: Worker, nowMs: number): void {
    for (const [gid, { endsAtMs }] of load.claims) if (endsAtMs <= nowMs) this.delete(gid);
  }

  clear(): void {
    this.#workers.clear();
    this.rejections.clear();
  }
}
