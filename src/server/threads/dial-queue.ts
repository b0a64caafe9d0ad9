// Starts a thread's TLS connections one for each event loop iteration. A handshake takes
// milliseconds of CPU. Started together, their responses also arrive together, and the thread
// stands still for longer than a request may wait in it.

export class DialQueue {
  /** By connection id, in the order in which they came. */
  readonly #waiting = new Map<number, () => void>();
  readonly #defer: (run: () => void) => unknown;
  #hasDialled = false;

  constructor(defer: (run: () => void) => unknown) {
    this.#defer = defer;
  }

  /** Runs `dial` now or in a later iteration. */
  add(id: number, dial: () => void): void {
    this.#waiting.set(id, dial);
    if (!this.#hasDialled) this.#next();
  }

  delete(id: number): void {
    this.#waiting.delete(id);
  }

  readonly #next = (): void => {
    const [first] = this.#waiting;
    this.#hasDialled = first !== undefined;
    if (first === undefined) return;
    const [id, dial] = first;
    this.#waiting.delete(id);
    this.#defer(this.#next);
    dial();
  };
}
