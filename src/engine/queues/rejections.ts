// Records the workers that have rejected a workflow since its last progress, because their code
// does not fit its journal. During its backoff, the workflow is offered to the other workers.

/**
 * After this many rejections, a workflow is not offered during its backoff. That bounds the runs
 * that one broken workflow costs a large fleet.
 */
const WORKERS_MAX = 100;
/**
 * After each backoff, this many of the rejecting workers are asked again, in case an operator has
 * repaired the journal. Asking all of them would multiply the load of a broken workflow by the size
 * of the fleet.
 */
const FORGOTTEN_PER_BACKOFF = 4;

export class Rejections {
  /** The workers' serial numbers, in the order of their rejections. */
  readonly #byGid = new Map<string, readonly number[]>();
  readonly #countMax: number;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /**
   * Returns the serial numbers of the workers to leave out, in ascending order. Returns undefined
   * if a limit is reached, so that the workflow must wait for the end of its backoff.
   */
  of(gid: string): readonly number[] | undefined {
    const workers = this.#byGid.get(gid);
    if (workers === undefined) return this.#byGid.size < this.#countMax ? [] : undefined;
    return workers.length < WORKERS_MAX ? workers.toSorted((a, b) => a - b) : undefined;
  }

  add(gid: string, worker: number, isAfterBackoff: boolean): void {
    const known = this.#byGid.get(gid);
    if (known === undefined && this.#byGid.size >= this.#countMax) return;
    const kept = known?.slice(isAfterBackoff ? FORGOTTEN_PER_BACKOFF : 0) ?? [];
    this.#byGid.set(gid, [...kept.filter((one) => one !== worker), worker]);
  }

  delete(gid: string): void {
    if (this.#byGid.size > 0) this.#byGid.delete(gid);
  }

  clear(): void {
    this.#byGid.clear();
  }
}
