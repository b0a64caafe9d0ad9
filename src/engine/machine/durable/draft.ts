// The next version of a durable workflow, while one request is executed. Its rows are described in
// patterns/journal.ts.

import {
  freshProgress,
  newKey,
  OWN_CALL_ROW,
  REGISTERED_BYTES_MAX,
  rollingBack,
  SHORT_RESULT_BYTES_MAX,
  withCompensationsAligned,
} from '../../patterns/index.ts';
import {
  type BranchDefinition,
  type BranchOp,
  type BranchProgress,
  type BranchResult,
  type BranchStatus,
  draftOf,
  lastAttempt,
  type Payload,
  type ProviderCall,
  type StateDraft,
  type Transaction,
  type TransactionDefinition,
  withRows,
} from '../../transaction/index.ts';
import { recordResult } from '../branch-progress.ts';

export interface Moment {
  readonly timeMs: number;
  readonly term: number;
}

interface NewRow {
  readonly op: BranchOp;
  readonly name: string;
  readonly url?: string;
  readonly data?: string;
  readonly status?: BranchStatus;
  readonly intervalMs?: number;
  readonly provider?: ProviderCall | undefined;
}

type FailedAttempt = Pick<BranchResult, 'outcome' | 'detail' | 'durationMs' | 'intervalMs'>;

const encoder = new TextEncoder();

export class WorkflowDraft {
  readonly state: StateDraft;
  readonly at: Moment;
  readonly rows: BranchDefinition[];
  readonly #progress: BranchProgress[];
  readonly #payloads: Payload[];
  readonly #definition: TransactionDefinition;

  constructor({ definition, state }: Transaction, at: Moment) {
    this.at = at;
    this.#definition = definition;
    this.rows = definition.branches.slice();
    this.#payloads = definition.payloads.slice();
    this.#progress = state.branches.slice();
    this.state = draftOf(state);
    this.state.branches = this.#progress;
    this.state.updateTimeMs = at.timeMs;
  }

  /** A view that follows later changes of the state. */
  get transaction(): Transaction {
    const isSame = this.rows.length === this.#definition.branches.length;
    const definition = isSame
      ? this.#definition
      : withRows(this.#definition, this.rows, this.#payloads);
    return { definition, state: this.state };
  }

  /** The last row with this name and one of the ops, or -1. */
  find(name: string, ...ops: readonly BranchOp[]): number {
    return this.rows.findLastIndex(({ branchId, op }) => branchId === name && ops.includes(op));
  }

  progressOf(row: number): BranchProgress | undefined {
    return this.#progress[row];
  }

  isOpen(row: number): boolean {
    return this.#progress[row]?.status === 'prepared';
  }

  /** Whether a signal has arrived that the program has not rejected. */
  hasSignal(name: string): boolean {
    return this.#progress[this.find(name, 'signal')]?.status === 'succeed';
  }

  add({ op, name, url = '', data = '', status = 'prepared', intervalMs, provider }: NewRow): void {
    const { timeMs } = this.at;
    const payload = data === '' ? undefined : this.#payloads.push(encoder.encode(data)) - 1;
    this.rows.push({ branchId: name, op, url, payload });
    const fresh = freshProgress(timeMs, intervalMs ?? this.#definition.baseIntervalMs);
    this.#progress.push(status === 'prepared' ? fresh : { ...fresh, status, finishTimeMs: timeMs });
    if (provider !== undefined) this.change(this.rows.length - 1, { key: newKey(provider) });
  }

  change(row: number, changes: Partial<BranchProgress>): void {
    const progress = this.#progress[row];
    if (progress !== undefined) this.#progress[row] = { ...progress, ...changes };
  }

  close(row: number, status: 'succeed' | 'failed'): void {
    const { timeMs } = this.at;
    this.change(row, { status, updateTimeMs: timeMs, finishTimeMs: timeMs, retryAtMs: undefined });
  }

  /** Closes a step or a timer, and appends its result. */
  end(row: number, status: 'succeed' | 'failed', data = ''): void {
    this.close(row, status);
    this.add({ op: 'result', name: this.rows[row]?.branchId ?? '', status, data });
  }

  rollBack(reason: string): void {
    const { state } = rollingBack(this.transaction, reason, this.at.timeMs);
    this.state.status = state.status;
    this.state.rollbackReason = state.rollbackReason;
    for (const [row, progress] of state.branches.entries()) this.#progress[row] = progress;
  }

  /** Which compensation is next depends on it (patterns/keyed-steps.ts). */
  alignCompensations(): void {
    if (this.state.status !== 'aborting') return;
    const { state } = withCompensationsAligned(this.transaction, this.at.timeMs);
    for (const [row, progress] of state.branches.entries()) this.#progress[row] = progress;
  }

  /** The next attempt is due after `attempt.intervalMs`. */
  recordAttempt(row: number, attempt: FailedAttempt): void {
    const progress = this.#progress[row];
    if (progress === undefined) return;
    const { timeMs, term } = this.at;
    const result = {
      row,
      attempt: progress.attemptCount + 1,
      term,
      atMs: timeMs - attempt.durationMs,
      retryAtMs: timeMs + attempt.intervalMs,
      ...attempt,
    };
    const how = { timeMs, rowCount: this.rows.length, ended: undefined };
    this.#progress[row] = recordResult(progress, result, how) ?? progress;
  }

  /** Forgets the program's errors and their backoff, and plans the next callback. */
  planCallback(retryAtMs: number | undefined): void {
    const { timeMs } = this.at;
    const before = this.#progress[OWN_CALL_ROW];
    if (before === undefined) return;
    if (lastAttempt(before) === undefined && before.retryAtMs === retryAtMs) return;
    const fresh = freshProgress(before.createTimeMs, this.#definition.baseIntervalMs);
    const { attemptCount, wanted } = before;
    this.#progress[OWN_CALL_ROW] = {
      ...fresh,
      updateTimeMs: timeMs,
      attemptCount,
      wanted,
      retryAtMs,
    };
  }

  /** Says which bound the new rows exceed (P8), or undefined. */
  excess(rowsMax: number): string | undefined {
    if (this.rows.slice(this.#definition.branches.length).every((row) => this.#isShortResult(row)))
      return undefined;
    if (this.rows.length > rowsMax) {
      return `a workflow has at most ${rowsMax} rows (transactions.rowsMax): two or three for each step, and one for each signal`;
    }
    let bytes = 0;
    for (const { length } of this.#payloads) bytes += length;
    for (const { branchId, url } of this.rows) bytes += branchId.length + url.length;
    for (const { key } of this.#progress)
      bytes += key === undefined ? 0 : JSON.stringify(key.call).length;
    return bytes > REGISTERED_BYTES_MAX
      ? `the results, signals and compensations of a workflow have at most ${REGISTERED_BYTES_MAX} bytes; these would be ${bytes}`
      : undefined;
  }

  /** Rejecting it would repeat a step that has ended. Each has a step that was within the bounds. */
  #isShortResult({ op, payload }: BranchDefinition): boolean {
    return (
      op === 'result' && (this.#payloads[payload ?? -1]?.length ?? 0) <= SHORT_RESULT_BYTES_MAX
    );
  }
}
