// Counts the transactions in the history (docs/reference/glossary.md), given the key-value pairs of a backup
// or data directory. It skips those that have expired, and those that are also in the live state
// (LevelDB), which are counted there.

import { HistoryDamage, indexBlocksOf, indexPairsOf, isPieceKey } from '../history/index.ts';
import {
  createTimeOfHistoryKey,
  expiryOfValue,
  gidBytesInKey,
  gidBytesInListing,
  HISTORY_INDEXES,
  isExpiryKey,
  isHistoryKey,
  isKeyByGid,
  type Key,
  WATERMARK_KEY,
} from '../state/index.ts';

/**
 * Bounds the gids remembered from the live state. Beyond it, a transaction that is in both places
 * may be counted twice.
 */
const LIVE_GIDS_MAX = 1_000_000;

export class HistoryCounter {
  transactionCount = 0;
  recentCount = 0;
  readonly #recentAfterMs: number;
  readonly #liveGids = new Set<string>();
  /** The time up to which the history has expired. */
  #watermarkMs = 0;
  /** The entries of the gid index and of the listing index, whose numbers must be equal. */
  #gidCount = 0;
  #listedCount = 0;
  #damage: string | undefined;

  constructor(recentAfterMs: number) {
    this.#recentAfterMs = recentAfterMs;
  }

  get problems(): readonly string[] {
    if (this.#damage !== undefined) return [`A history file is damaged: ${this.#damage}.`];
    if (this.#gidCount === this.#listedCount) return [];
    return [
      `The history has ${this.#gidCount} gids, and ${this.#listedCount} places in its listing.`,
    ];
  }

  /** Call with all pairs, in key order. */
  add(key: Key, value: Uint8Array): void {
    if (key === WATERMARK_KEY) this.#watermarkMs = expiryOfValue(value);
    else if (isPieceKey(key)) this.#addPiece(value);
    else if (isHistoryKey(key)) {
      for (const [indexKey] of indexPairsOf([[key, value]], HISTORY_INDEXES))
        this.#count(indexKey, expiryOfValue(value));
    } else if (isExpiryKey(key) && this.#liveGids.size < LIVE_GIDS_MAX)
      this.#liveGids.add(gidBytesInKey(key));
  }

  /** A piece is a chunk of a history file, as a backup carries it (history/pieces.ts). */
  #addPiece(piece: Uint8Array): void {
    try {
      for (const pairs of indexBlocksOf(piece))
        for (const [at, key] of pairs.keys.entries()) this.#count(key, pairs.expiryMs(at));
    } catch (error) {
      if (!(error instanceof HistoryDamage)) throw error;
      this.#damage ??= error.message;
    }
  }

  #count(key: Key, expiryMs: number): void {
    if (expiryMs <= this.#watermarkMs) return;
    if (isKeyByGid(key)) this.#gidCount += 1;
    const createTimeMs = createTimeOfHistoryKey(key);
    if (createTimeMs === undefined) return;
    this.#listedCount += 1;
    if (this.#liveGids.size > 0 && this.#liveGids.has(gidBytesInListing(key))) return;
    this.transactionCount += 1;
    if (createTimeMs > this.#recentAfterMs) this.recentCount += 1;
  }
}
