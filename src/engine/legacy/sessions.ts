// The deduplication sessions of version 0.2, for replaying its log. A retried operation can be in
// the log twice, and must run once.

import { type Key, sessionKey, sessionResultsKey, unpackVersioned } from '../state/index.ts';
import type { Operation } from './commands.ts';

const SESSION_VERSION = 1;
const CHUNK_SEQS = 16;
/** A chunk is a version byte, then for each result: position u8 · length u16 · bytes. */
const RESULT_HEADER_BYTES = 3;
const OPEN_SEQS_MAX = 2 ** 20;

interface Session {
  readonly bootId: number;
  lowestOpenSeq: number;
  /** The sequence numbers that have run during the replay. */
  readonly replayed: Set<number>;
}

export class Sessions {
  readonly #stored: ReadonlyMap<Key, Uint8Array>;
  readonly #byNode = new Map<number, Session>();

  constructor(stored: ReadonlyMap<Key, Uint8Array>) {
    this.#stored = stored;
  }

  open(nodeId: number, bootId: number): void {
    const session = this.#session(nodeId);
    if (session !== undefined && session.bootId >= bootId) return;
    this.#byNode.set(nodeId, { bootId, lowestOpenSeq: 0, replayed: new Set() });
  }

  /** True at most once for each operation. */
  admit({ nodeId, bootId, seq, lowestOpenSeq }: Operation): boolean {
    const session = this.#session(nodeId);
    if (session?.bootId !== bootId) return false;
    session.lowestOpenSeq = Math.max(session.lowestOpenSeq, lowestOpenSeq);
    if (seq < session.lowestOpenSeq || seq - session.lowestOpenSeq > OPEN_SEQS_MAX) return false;
    const chunk = this.#stored.get(sessionResultsKey(nodeId, bootId, Math.floor(seq / CHUNK_SEQS)));
    if (session.replayed.has(seq) || (chunk && hasResult(chunk, seq % CHUNK_SEQS))) return false;
    session.replayed.add(seq);
    return true;
  }

  #session(nodeId: number): Session | undefined {
    const bytes = this.#stored.get(sessionKey(nodeId));
    if (bytes !== undefined && !this.#byNode.has(nodeId)) {
      const fields = unpackVersioned('session', SESSION_VERSION, bytes);
      const [bootId, lowestOpenSeq] = fields as readonly [number, number];
      this.#byNode.set(nodeId, { bootId, lowestOpenSeq, replayed: new Set() });
    }
    return this.#byNode.get(nodeId);
  }
}

function hasResult(chunk: Uint8Array, position: number): boolean {
  for (let at = 1; at + RESULT_HEADER_BYTES <= chunk.length; ) {
    if (chunk[at] === position) return true;
    at += RESULT_HEADER_BYTES + (((chunk[at + 1] ?? 0) << 8) | (chunk[at + 2] ?? 0));
  }
  return false;
}
