// Keeps the connections of all pools within the node's limit on concurrent calls, and so within its
// file descriptors. Idle connections count, because a backlog that moves from service to service
// leaves thousands at each.

/** A connection pool. */
export interface IdleConnectionHolder {
  /** False: there is no idle connection. */
  closeOldestIdle(): boolean;
}

export class ConnectionBudget {
  readonly #countMax: number;
  readonly #holders = new Set<IdleConnectionHolder>();
  #count = 0;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Counts a new connection. Beyond the limit, an idle one is closed. */
  opening(): void {
    this.#count += 1;
    if (this.#count <= this.#countMax) return;
    for (const holder of this.#holders) {
      if (holder.closeOldestIdle()) return;
      this.#holders.delete(holder);
    }
  }

  closed(): void {
    this.#count -= 1;
  }

  hasIdle(holder: IdleConnectionHolder): void {
    this.#holders.add(holder);
  }

  forget(holder: IdleConnectionHolder): void {
    this.#holders.delete(holder);
  }
}
