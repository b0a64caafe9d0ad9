// Logs that a worker cannot poll, at most twice a minute, and that it can again.

import type { Clock } from '../core/clock.ts';
import { messageOf, warn } from '../core/errors.ts';

const REPEAT_MS = 30_000;

export function logToConsole(message: string): void {
  console.error(`assent: ${message}`);
}

export class ConnectionLog {
  readonly #subject: string;
  readonly #clock: Clock;
  readonly #write: (message: string) => void;
  #outage: { readonly sinceMs: number; isLogged: boolean } | undefined;
  /** It outlasts an outage, so that a flapping connection does not flood the log. */
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(subject: string, clock: Clock, write: (message: string) => void) {
    this.#subject = subject;
    this.#clock = clock;
    this.#write = write;
  }

  failed(error: unknown): void {
    const nowMs = this.#clock.nowMs();
    this.#outage ??= { sinceMs: nowMs, isLogged: false };
    if (nowMs - this.#loggedMs < REPEAT_MS) return;
    this.#loggedMs = nowMs;
    this.#outage.isLogged = true;
    this.#log(`the worker cannot poll ${this.#subject}, and keeps trying: ${messageOf(error)}`);
  }

  succeeded(): void {
    const outage = this.#outage;
    this.#outage = undefined;
    if (outage?.isLogged !== true) return;
    const seconds = ((this.#clock.nowMs() - outage.sinceMs) / 1_000).toFixed(1);
    this.#log(`the worker polls ${this.#subject} again, after ${seconds} s`);
  }

  #log(message: string): void {
    try {
      this.#write(message);
    } catch (error) {
      warn(error, "a worker's log");
    }
  }
}
