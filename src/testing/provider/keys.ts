// The idempotency keys of a simulated payment provider, and the responses stored under them, as in
// the IETF draft on the Idempotency-Key header. Does no I/O.

import type { ReceivedResponse } from '../messages.ts';

export interface KeyRules {
  /** How long a key is kept after its first request. */
  readonly lifetimeMs: number;
  readonly storesErrors: boolean;
  readonly comparesRequests: boolean;
}

/** `reused`: the key was first used with a different request. */
export type KeyState =
  | { readonly kind: 'new' | 'in-use' | 'reused' }
  | { readonly kind: 'stored'; readonly response: ReceivedResponse };

interface Entry {
  readonly fingerprint: string;
  readonly sinceMs: number;
  /** Undefined while the first request runs. */
  response?: ReceivedResponse;
}

export class Keys {
  readonly #entries = new Map<string, Entry>();
  readonly #rules: KeyRules;

  constructor(rules: KeyRules) {
    this.#rules = rules;
  }

  /** A key that is `new` is in use from now until `finish`. */
  acquire(key: string, fingerprint: string, nowMs: number): KeyState {
    const { lifetimeMs, comparesRequests } = this.#rules;
    const entry = this.#entries.get(key);
    const isExpired = entry?.response !== undefined && nowMs >= entry.sinceMs + lifetimeMs;
    if (entry === undefined || isExpired) {
      this.#entries.set(key, { fingerprint, sinceMs: nowMs });
      return { kind: 'new' };
    }
    if (comparesRequests && entry.fingerprint !== fingerprint) return { kind: 'reused' };
    return this.find(key);
  }

  finish(key: string, response: ReceivedResponse): void {
    const entry = this.#entries.get(key);
    const isStored = this.#rules.storesErrors || response.status < 400;
    if (entry !== undefined && isStored) entry.response = response;
    else this.#entries.delete(key);
  }

  /** Finds a key, even if it has expired. */
  find(key: string): KeyState {
    const entry = this.#entries.get(key);
    if (entry === undefined) return { kind: 'new' };
    const { response } = entry;
    return response === undefined ? { kind: 'in-use' } : { kind: 'stored', response };
  }
}
