// A log output that is written synchronously, so that a crash loses no line. What the output does
// not accept waits in a bounded backlog.
//
// Invariants: no write throws or waits, except for `EXIT_WAIT_MS_MAX` at the exit. Each line is
// written or counted as dropped, and no line is appended to a partly written one.

export interface LogOutput {
  /** `line` ends with a line feed. */
  write(line: string): void;
  droppedCount(): number;
}

export const BACKLOG_BYTES_MAX = 1024 * 1024;
export const EXIT_WAIT_MS_MAX = 1_000;
const RETRY_MS = 10;
const LINE_FEED = Buffer.from('\n');

export class DirectOutput implements LogOutput {
  readonly #write: (bytes: Buffer) => number;
  readonly #backlog: Buffer[] = [];
  #backlogBytes = 0;
  /** The remainder of a partly written line. It is never evicted for a newer line. */
  #rest: Buffer | undefined;
  /** The output ends with a part of a dropped line. */
  #isTorn = false;
  #droppedCount = 0;
  #retry: NodeJS.Timeout | undefined;

  /** `write` returns how many bytes it took. It throws EAGAIN if it could take some later. */
  constructor(write: (bytes: Buffer) => number) {
    this.#write = write;
  }

  write(line: string): void {
    const bytes = Buffer.from(line);
    this.#backlog.push(bytes);
    this.#backlogBytes += bytes.length;
    if (!this.#flush()) this.#retryLater();
    // The oldest lines are dropped first, because the last ones explain an exit.
    while (this.#backlogBytes > BACKLOG_BYTES_MAX) {
      this.#next();
      this.#droppedCount += 1;
    }
  }

  droppedCount(): number {
    return this.#droppedCount;
  }

  /** Returns false if a backlog remains. */
  #flush(): boolean {
    for (;;) {
      const bytes = this.#rest ?? this.#backlog[0];
      if (bytes === undefined) return true;
      let rest: Buffer | undefined;
      try {
        if (this.#isTorn && this.#write(LINE_FEED) === 0) return false;
        this.#isTorn = false;
        const count = this.#write(bytes);
        if (count === 0) return false;
        rest = count < bytes.length ? bytes.subarray(count) : undefined;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return false;
        this.#isTorn ||= this.#rest !== undefined;
        this.#droppedCount += 1;
      }
      if (this.#rest === undefined) this.#next();
      this.#rest = rest;
    }
  }

  #next(): void {
    this.#backlogBytes -= this.#backlog.shift()?.length ?? 0;
  }

  #retryLater(): void {
    if (this.#retry !== undefined) return;
    process.prependListener('exit', this.#flushAtExit);
    this.#retry = setInterval(() => {
      if (!this.#flush()) return;
      clearInterval(this.#retry);
      this.#retry = undefined;
      process.off('exit', this.#flushAtExit);
    }, RETRY_MS).unref();
  }

  readonly #flushAtExit = (): void => {
    const untilMs = performance.now() + EXIT_WAIT_MS_MAX;
    const never = new Int32Array(new SharedArrayBuffer(4));
    while (!this.#flush() && performance.now() < untilMs) Atomics.wait(never, 0, 0, 1);
  };
}
