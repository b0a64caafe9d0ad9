// What an operator asks of a running node before and after a disaster: a backup, and the way out of a quarantine.
//
// Invariants
//   B1. A backup contains everything that was committed before it was asked for, at whichever node.
//   B2. A node makes one backup at a time, because LevelDB keeps old values on disk for each.

import { Buffer } from 'node:buffer';
import {
  type Asker,
  activeRange,
  dueOfKey,
  type OperationRequest,
  type Origin,
  originOf,
} from '../machine/index.ts';
import type { OperationOutcome, Read, RefusalCode } from '../operations/index.ts';
import type { LocalReplica } from '../replica/index.ts';
import { readTransaction, StoreError } from '../store/index.ts';
import {
  error,
  success,
  type Transaction,
  type TransactionDefaults,
  unknownGid,
} from '../transaction/index.ts';
import { encodeBackup } from './backup-file.ts';
import { type Forecast, forecastOf } from './forecast.ts';

export interface Backup {
  readonly index: number;
  readonly pieces: AsyncIterable<Uint8Array>;
  /** Must be called once, also if no piece was taken. */
  close(): Promise<void>;
}

export interface QuarantineReport {
  readonly origin: Origin | undefined;
  readonly nowMs: number;
  /** The earliest due first. Empty without a quarantine. */
  readonly unfinished: readonly Forecast[];
  /** Empty after the last page. */
  readonly nextPosition: string;
}

export class Rescue {
  readonly #replica: LocalReplica;
  #isBackingUp = false;

  constructor(replica: LocalReplica) {
    this.#replica = replica;
  }

  async backup(): Promise<Read<Backup>> {
    if (this.#isBackingUp)
      return refused('OVERLOADED', 'this node makes another backup at the moment');
    this.#isBackingUp = true;
    let backup: Backup | undefined;
    try {
      const read = await this.#replica.coordinator.readNewest(() => this.#begin());
      if (read.kind !== 'value') return read;
      backup = read.value;
      return backup === undefined
        ? refused('NO_SPACE', 'this node cannot write its newest state to disk; ask another node')
        : { kind: 'value', value: backup };
    } finally {
      this.#isBackingUp = backup !== undefined;
    }
  }

  /** `position`: empty, or what the page before has given. `breathe` is awaited between transactions. */
  report(
    position: string,
    limit: number,
    breathe: () => Promise<void>,
  ): Promise<Read<QuarantineReport>> {
    const { coordinator, store, raft } = this.#replica;
    return coordinator.readNewest(async () => {
      const origin = originOf(store.apply);
      const nowMs = raft.logTimeNowMs();
      const unfinished: Forecast[] = [];
      if (origin?.isQuarantined !== true) return { origin, nowMs, unfinished, nextPosition: '' };
      const { gte, lt } = activeRange();
      const from = gte + Buffer.from(position, 'hex').toString('latin1');
      const pairs = await store.reader.range({ gte: from, lt, limit: limit + 1 });
      for (const [key] of pairs.slice(0, limit)) {
        const transaction = await readTransaction(
          store.reader,
          dueOfKey(key).gid,
          'withoutPayloads',
        );
        if (transaction !== undefined) unfinished.push(forecastOf(transaction, nowMs));
        await breathe();
      }
      const next = pairs[limit]?.[0].slice(gte.length) ?? '';
      return {
        origin,
        nowMs,
        unfinished,
        nextPosition: Buffer.from(next, 'latin1').toString('hex'),
      };
    });
  }

  /** Records a submit that the old cluster has got after the backup. Nobody is called before the release. */
  submit(
    gid: string,
    defaults: TransactionDefaults,
    timeoutMs: number,
    asker: Asker,
  ): Promise<OperationOutcome> {
    return this.#settle(gid, async (stored) => {
      const { type, status } = stored.state;
      if (status === 'submitted') return { kind: 'applied', result: success(stored) };
      if (status !== 'prepared' || type === 'workflow')
        return unfit('only a prepared saga, tcc, xa or msg can be submitted', stored);
      const transaction = { ...AS_PREPARED, gid, type };
      return this.#repair(asker, { kind: 'submit', transaction, defaults }, timeoutMs);
    });
  }

  /** Records a rollback of the old cluster. Left to the timeout, it could lose the race with a repeated submit. */
  abort(gid: string, timeoutMs: number, asker: Asker): Promise<OperationOutcome> {
    return this.#settle(gid, async (stored) => {
      const { type, status } = stored.state;
      if (status === 'aborting') return { kind: 'applied', result: success(stored) };
      if (status !== 'prepared' || (type !== 'tcc' && type !== 'xa'))
        return unfit('only a prepared tcc or xa can be aborted', stored);
      const rollbackReason = 'aborted by an operator during the quarantine';
      return this.#repair(asker, { kind: 'abort', gid, type, rollbackReason }, timeoutMs);
    });
  }

  /** Undefined: there is no quarantine. Then nothing is proposed, because the leader may be too old to know of it. */
  async release(timeoutMs: number, asker: Asker): Promise<OperationOutcome | undefined> {
    const { coordinator, quarantine } = this.#replica;
    const read = await coordinator.readNewest(async () => quarantine.isActive);
    if (read.kind !== 'value') return read;
    return read.value ? this.#repair(asker, { kind: 'releaseQuarantine' }, timeoutMs) : undefined;
  }

  #repair(asker: Asker, request: OperationRequest, timeoutMs: number): Promise<OperationOutcome> {
    const { coordinator, directives } = this.#replica;
    return coordinator.repair(directives.signed(request, { ...asker, isRescue: true }), timeoutMs);
  }

  async #settle(
    gid: string,
    decide: (stored: Transaction) => Promise<OperationOutcome>,
  ): Promise<OperationOutcome> {
    const { coordinator, store, quarantine } = this.#replica;
    const read = await coordinator.readNewest(() =>
      readTransaction(store.reader, gid, 'withoutPayloads'),
    );
    if (read.kind !== 'value') return read;
    if (!quarantine.isActive)
      return { kind: 'applied', result: error('the cluster is not in quarantine') };
    if (read.value === undefined) return { kind: 'applied', result: unknownGid(gid) };
    return decide(read.value);
  }

  /** Undefined: the state on disk is older than the applied one, and cannot be brought up to it now (B1). */
  async #begin(): Promise<Backup | undefined> {
    const { store, identity } = this.#replica;
    const { appliedIndex } = store;
    const image = await store.snapshot().catch((thrown: unknown) => {
      if (thrown instanceof StoreError && thrown.code === 'SNAPSHOT_EMPTY') return undefined;
      throw thrown;
    });
    if (image === undefined || image.meta.index < appliedIndex) {
      await image?.close();
      return undefined;
    }
    const close = (): Promise<void> => {
      this.#isBackingUp = false;
      return image.close();
    };
    const { clusterId, nodeId } = identity;
    const source = { clusterId, nodeId, meta: image.meta, pairs: () => image.pairs(), close };
    return { index: image.meta.index, pieces: encodeBackup(source), close };
  }
}

const AS_PREPARED = {
  steps: undefined,
  payloads: undefined,
  queryPrepared: undefined,
  protocol: undefined,
  customData: undefined,
  rollbackReason: undefined,
  options: {},
};

function unfit(rule: string, { state }: Transaction): OperationOutcome {
  const message = `${rule}, and this is a ${state.type} with the status ${state.status}`;
  return { kind: 'applied', result: error(message) };
}

function refused(code: RefusalCode, message: string): Read<never> {
  return { kind: 'refused', code, message, retryAfterMs: 1000 };
}
