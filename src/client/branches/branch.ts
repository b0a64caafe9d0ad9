// Parses which transaction branch an incoming call is for. Pure.
//
// Source: docs/internals/protocol.md §4.2 and §10.4 (query parameters), §3.4 (metadata).

import { type BarrierHints, hintsFrom, NO_HINTS } from '../barrier/evidence.ts';
import { checkString } from '../core/arguments.ts';
import { asAttempt } from '../core/attempt.ts';
import { CallTracker } from '../core/calls.ts';
import { UsageError } from '../core/errors.ts';
import { derivedGid } from '../core/gid.ts';

export interface BranchInfo {
  readonly gid: string;
  readonly transactionType: string;
  readonly branchId: string;
  readonly op: string;
  /** The coordinator address that the initiator uses. Empty in the coordinator's own calls. */
  readonly dtm?: string;
  /** XA only: the URL for the second phase. */
  readonly phase2Url?: string;
}

/** One incoming branch call. Its uses of the branch barrier are numbered `01`, `02`, … */
export class Branch {
  readonly gid: string;
  readonly transactionType: string;
  readonly branchId: string;
  readonly op: string;
  readonly dtm: string;
  readonly phase2Url: string;
  /** The calls that the handler has started, and must await before it responds. @internal */
  readonly calls = new CallTracker();
  /**
   * The name of a query parameter that occurs twice with different values: the step's own URL has
   * it too, which hides the caller's value. A barrier rejects such a branch. @internal
   */
  ambiguous: string | undefined;
  /** @internal */
  hints: BarrierHints = NO_HINTS;
  /** The ids of the barrier calls that have committed, or have found their record. @internal */
  readonly recorded: string[] = [];
  /** Set by the last barrier call that was refused. @internal */
  recordFallback: (() => Promise<void>) | undefined;
  #barriers = 0;

  constructor(info: BranchInfo) {
    this.gid = info.gid;
    this.transactionType = info.transactionType;
    this.branchId = info.branchId;
    this.op = info.op;
    this.dtm = info.dtm ?? '';
    this.phase2Url = info.phase2Url ?? '';
    const wanted = [this.gid, this.transactionType, this.branchId, this.op];
    if (wanted.some((value) => value === '')) {
      const [gid, type, id, op] = wanted;
      throw new UsageError(
        `no branch: gid "${gid}", trans_type "${type}", branch_id "${id}", op "${op}"; none may be empty`,
      );
    }
  }

  /**
   * In a cleanup (`flow.onRollback`): whether steps of the workflow remain or may remain, as after
   * a payout. It is false only if the cluster has stated that nothing remains.
   */
  get effectsRemain(): boolean {
    return !this.hints.isAllUndone;
  }

  /**
   * Returns a gid for a transaction that this call starts. Every retry of the call gets the same
   * gid. Give each transaction its own name, such as `fee` or the id of an item.
   *
   * @example
   * ```ts
   * await client.msg({ gid: branch.deriveGid('fee') }).add({ action: 'http://ledger/fee' }).submit();
   * ```
   */
  deriveGid(name: string): string {
    checkString(name, 'the name of a derived gid');
    if (this.ambiguous !== undefined)
      throw new UsageError(`the query has ${this.ambiguous} twice, so no gid follows from it`);
    return derivedGid(this.gid, this.branchId, this.op, name);
  }

  /**
   * Await this after a barrier call was refused, and before you pay in another way. The refusal is
   * then final, so every retry of this call takes the fallback too, however this request ends.
   */
  declareFallback(): Promise<void> {
    const record = async (): Promise<void> => {
      if (this.recordFallback === undefined)
        throw new UsageError('declareFallback must follow a barrier call that was refused');
      await this.recordFallback();
    };
    return this.calls.start('declareFallback', record, { mustSucceed: true });
  }

  /** How many barrier calls have started. @internal */
  get barrierCount(): number {
    return this.#barriers;
  }

  /** Runs the code that serves this call, as code that can be repeated. @internal */
  attempt<T>(kind: string, code: () => T): T {
    return asAttempt([this.gid, this.branchId, this.op, kind], code);
  }

  nextBarrierId(): string {
    this.#barriers += 1;
    return String(this.#barriers).padStart(2, '0');
  }
}

/** A query string, a request path, a URL, or a framework's parsed query. */
export type QuerySource =
  | string
  | URL
  | URLSearchParams
  | Readonly<Record<string, string | readonly string[] | undefined>>;

function parameters(source: QuerySource): (name: string) => readonly string[] {
  if (source instanceof URL) return (name) => source.searchParams.getAll(name);
  if (source instanceof URLSearchParams) return (name) => source.getAll(name);
  if (typeof source === 'string') {
    const query = new URLSearchParams(source.slice(source.indexOf('?') + 1));
    return (name) => query.getAll(name);
  }
  return (name) => {
    const value = source[name] ?? [];
    return typeof value === 'string' ? [value] : value;
  };
}

function branchFrom(value: (name: string) => string): Branch {
  const branch = new Branch({
    gid: value('gid'),
    transactionType: value('trans_type'),
    branchId: value('branch_id'),
    op: value('op'),
    dtm: value('dtm'),
    phase2Url: value('phase2_url'),
  });
  branch.hints = hintsFrom(value);
  return branch;
}

const SPECIAL_OPS = ['cancel', 'compensate', 'rollback', 'msg'];

export function branchFromQuery(source: QuerySource): Branch {
  const values = parameters(source);
  const branch = branchFrom((name) => values(name)[0] ?? '');
  // A duplicate `op` is harmless for a two-phase message, which has only one op for each branch,
  // unless the value is one that a barrier treats specially.
  const isOpIrrelevant = branch.transactionType === 'msg' && !SPECIAL_OPS.includes(branch.op);
  const keys = isOpIrrelevant ? ['gid', 'branch_id'] : ['gid', 'branch_id', 'op'];
  branch.ambiguous = keys.find((name) => {
    const all = values(name);
    return all.length > 1 && all[0] !== all[all.length - 1];
  });
  return branch;
}

/** grpc-js metadata, or a compatible object. */
export interface MetadataSource {
  get(key: string): readonly (string | Uint8Array)[];
}

export function branchFromMetadata(metadata: MetadataSource): Branch {
  return branchFrom((name) => {
    const [value] = metadata.get(`dtm-${name}`);
    return typeof value === 'string' ? value : '';
  });
}
