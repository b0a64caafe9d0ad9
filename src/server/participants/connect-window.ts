// Limits the calls of one target that wait for a new connection. Thousands of connects at once would
// overflow the service's listen backlog, and their TLS handshakes would delay each other until all
// time out. The window shrinks while connects are slow, whichever side lacks the CPU.
// Pure: the time is passed in.

export const WINDOW_MAX = 128;
export const WINDOW_MIN = 4;
/** A third of the connect timeout, and the time after which TCP repeats a SYN that was dropped. */
export const SLOW_MS = 1_000;

export class ConnectWindow<Call> {
  #size = WINDOW_MAX;
  /** Dispatched, and not written yet. Few, or else in the order in which they are written. */
  readonly #calls: { readonly call: Call; readonly sinceMs: number }[] = [];

  /** Also if the target has no idle connection. */
  get hasRoom(): boolean {
    return this.#calls.length < this.#size;
  }

  /** So many calls need no new connection. */
  hasRoomWith(idleCount: number): boolean {
    return this.#calls.length < this.#size + idleCount;
  }

  enter(call: Call, nowMs: number): void {
    this.#calls.push({ call, sinceMs: nowMs });
  }

  /** It is written, or never will be. Does nothing if it has left before. */
  leave(call: Call, nowMs: number): void {
    const at = this.#calls.findIndex((one) => one.call === call);
    if (at < 0) return;
    const left = at === 0 ? this.#calls.shift() : this.#calls.splice(at, 1)[0];
    const isSlow = left !== undefined && nowMs - left.sinceMs >= SLOW_MS;
    this.#size = isSlow
      ? Math.max(WINDOW_MIN, this.#size - 1)
      : Math.min(WINDOW_MAX, this.#size + 1);
  }
}
