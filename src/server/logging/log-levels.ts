// The effective log levels: logging.level, or an operator's temporary override. Overrides are in
// memory, so they need no quorum or disk. They expire lazily, and without one no clock is read.

import type { LogLevel, LogModule } from '../../contract/index.ts';

export const SEVERITY = { debug: 0, info: 1, warn: 2, error: 3 } as const;
const GIDS_MAX = 64;

interface Overrides {
  readonly modules: readonly { readonly module: LogModule | 'all'; readonly level: LogLevel }[];
  readonly gid?: string | undefined;
  readonly forMs: number;
}

export class LogLevels {
  /** The value of logging.level. */
  configured: LogLevel;
  readonly #nowMs: () => number;
  readonly #modules = new Map<string, { readonly level: LogLevel; readonly untilMs: number }>();
  readonly #gids = new Map<string, { readonly untilMs: number }>();
  #nextExpiryMs: number | undefined;

  constructor(configured: LogLevel, nowMs: () => number) {
    this.configured = configured;
    this.#nowMs = nowMs;
  }

  allows(module: LogModule, level: LogLevel, gid?: string): boolean {
    if (!this.#hasOverrides()) return SEVERITY[level] >= SEVERITY[this.configured];
    if (gid !== undefined && this.#gids.has(gid)) return true;
    const override = this.#modules.get(module) ?? this.#modules.get('all');
    return SEVERITY[level] >= SEVERITY[override?.level ?? this.configured];
  }

  /** Whether an override traces this transaction: everything about it is logged. */
  isTraced(gid: string): boolean {
    return this.#hasOverrides() && this.#gids.has(gid);
  }

  isAnyTraced(): boolean {
    return this.#hasOverrides() && this.#gids.size > 0;
  }

  /** If too many gids are traced, the oldest is evicted. */
  setOverride({ modules, gid, forMs }: Overrides): void {
    this.#dropExpired();
    const untilMs = this.#nowMs() + forMs;
    for (const { module, level } of modules) this.#modules.set(module, { level, untilMs });
    if (gid !== undefined) {
      this.#gids.delete(gid);
      const [oldest = ''] = this.#gids.keys();
      if (this.#gids.size >= GIDS_MAX) this.#gids.delete(oldest);
      this.#gids.set(gid, { untilMs });
    }
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs ?? untilMs, untilMs);
  }

  reset(): void {
    this.#modules.clear();
    this.#gids.clear();
    this.#nextExpiryMs = undefined;
  }

  describe() {
    const nowMs = this.#nowMs();
    this.#dropExpired();
    const left = (untilMs: number): number => Math.round(untilMs - nowMs);
    return {
      level: this.configured,
      modules: [...this.#modules].map(([module, { level, untilMs }]) => ({
        module,
        level,
        leftMs: left(untilMs),
      })),
      gids: [...this.#gids].map(([gid, { untilMs }]) => ({ gid, leftMs: left(untilMs) })),
    };
  }

  #hasOverrides(): boolean {
    if (this.#nextExpiryMs !== undefined && this.#nowMs() >= this.#nextExpiryMs)
      this.#dropExpired();
    return this.#nextExpiryMs !== undefined;
  }

  #dropExpired(): void {
    const nowMs = this.#nowMs();
    this.#nextExpiryMs = undefined;
    for (const overrides of [this.#modules, this.#gids]) {
      for (const [name, { untilMs }] of overrides) {
        if (untilMs <= nowMs) overrides.delete(name);
        else this.#nextExpiryMs = Math.min(this.#nextExpiryMs ?? untilMs, untilMs);
      }
    }
  }
}
