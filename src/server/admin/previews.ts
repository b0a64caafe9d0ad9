// Remembers this node's recent dry runs (previews). A real request can name its dry run's plan
// hash, and is then rejected if its effect would differ. With this cache, a request that omits the
// hash is still checked against its operator's last dry run.

import { createHash } from 'node:crypto';
import type { Actor } from '../../engine/commands/index.ts';

const TTL_MS = 15 * 60_000;

/** The key is the same for an operator's dry run and the real request. */
export function previewKey({ method, name }: Actor, request: object): string {
  return createHash('sha256')
    .update(JSON.stringify([method, name, request]))
    .digest('hex');
}

/** A bounded cache of recent dry runs, whose entries expire. */
export class Previews<T> {
  readonly #countMax: number;
  /** The previews, oldest first. */
  readonly #entries = new Map<string, { readonly preview: T; readonly untilMs: number }>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get(key: string): T | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && performance.now() < entry.untilMs ? entry.preview : undefined;
  }

  set(key: string, preview: T): void {
    this.#entries.delete(key);
    this.#entries.set(key, { preview, untilMs: performance.now() + TTL_MS });
    const [oldest = key] = this.#entries.keys();
    if (this.#entries.size > this.#countMax) this.#entries.delete(oldest);
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }
}
