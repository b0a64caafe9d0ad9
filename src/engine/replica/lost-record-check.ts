// Checks whether a missing record is lost only on this node. If a peer has it, this node's state is
// corrupt, and is rebuilt before it serves wrong data. If no peer has it, rebuilding would not
// help, and all nodes would try it at once.

import { Buffer } from 'node:buffer';
import { backoffMs } from '../../base/backoff.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { memberIds, type NodeId } from '../../raft/index.ts';
import type { PeerRpc } from '../operations/index.ts';
import { type LostRecord, type Store, StoreError } from '../store/index.ts';

export interface LostRecordCheckDeps {
  readonly nodeId: NodeId;
  readonly store: Store;
  readonly rpc: PeerRpc;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rebuild: (context: Readonly<Record<string, unknown>>) => void;
}

const REQUEST_KIND = 'holdsKey';
const RESPONSE_TIMEOUT_MS = 2_000;
const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 10_000;

export class LostRecordCheck {
  readonly #deps: LostRecordCheckDeps;
  readonly #timers = new Set<Cancel>();
  #isStopped = false;

  constructor(deps: LostRecordCheckDeps) {
    this.#deps = deps;
    deps.rpc.handle(REQUEST_KIND, ({ key }) => this.#respond(key));
  }

  /** Returns at once: it is called in the middle of a read. */
  check(record: LostRecord, attempt = 0): void {
    if (this.#isStopped) return;
    const delayMs = attempt === 0 ? 0 : backoffMs(attempt - 1, RETRY_MS_MIN, RETRY_MS_MAX);
    const cancel = this.#deps.clock.after(delayMs, () => {
      this.#timers.delete(cancel);
      const { generation } = this.#deps.store;
      void this.#decide(record)
        // A failed read is not retried if the state has been replaced meanwhile, which starts a new
        // generation of the store.
        .catch(
          (error: unknown) => generation !== this.#deps.store.generation || isPermanentError(error),
        )
        .then((isDecided) => isDecided || this.check(record, attempt + 1));
    });
    this.#timers.add(cancel);
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers) cancel();
  }

  /** Resolves to false if a peer has not responded. */
  async #decide({ gid, key, isStillLost }: LostRecord): Promise<boolean> {
    const { nodeId, store, rpc, logger, rebuild } = this.#deps;
    const request = { kind: REQUEST_KIND, key: Buffer.from(key, 'latin1').toString('hex') };
    const peers = memberIds(store.apply.configuration).filter((id) => id !== nodeId);
    const responses = await Promise.all(
      peers.map((id) => rpc.call(id, request, RESPONSE_TIMEOUT_MS)),
    );
    const holds = responses.map((response) => (response as { holds?: unknown } | undefined)?.holds);
    if (this.#isStopped || !isStillLost()) return true;
    if (holds.includes(true)) {
      this.stop();
      logger.error({ gid }, 'a record has vanished from this node; the state will be rebuilt');
      rebuild({ gid });
      return true;
    }
    if (!holds.every((response) => response === false)) return false;
    logger.error({ gid }, 'a record of a transaction is missing, and no other node has it');
    return true;
  }

  async #respond(key: unknown): Promise<object | undefined> {
    if (typeof key !== 'string') return undefined;
    // Uses a range read, because a point read of a missing record would itself report it as lost.
    const gte = Buffer.from(key, 'hex').toString('latin1');
    const range = { gte, lt: `${gte}\x00`, limit: 1 };
    return this.#deps.store.reader.range(range).then(
      (pairs) => ({ holds: pairs.length > 0 }),
      () => undefined,
    );
  }
}

function isPermanentError(error: unknown): boolean {
  return error instanceof StoreError && error.code !== 'STATE_NO_RESOURCES';
}
