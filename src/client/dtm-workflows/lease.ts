// The lease that lets one run (one execution of the workflow function) work on a workflow, and the
// heartbeats that renew it (docs/internals/protocol.md §5.10).
//
// If the coordinator grants no leases, the heartbeat is a prepareWorkflow request, which makes
// Assent postpone the callback that would resume the workflow. There is no fencing then.

import type { Context } from '../context.ts';
import type { AttemptOptions, Coordinator, WorkflowRecord } from '../coordinator/coordinator.ts';
import type { Clock } from '../core/clock.ts';
import { DtmError, LeaseLostError } from '../core/errors.ts';
import type { TransactionRequest } from '../transactions/transaction.ts';

const HEARTBEATS_PER_LEASE = 6;
/** A request times out after this fraction of the lease, in time to renew it at another node. */
const ATTEMPTS_PER_LEASE = 4;
/** An unreleased lease expires anyway, so do not keep the caller waiting. */
const RELEASE_TIMEOUT_MS = 2_000;
const DEFAULT_RETRY_INTERVAL_SECONDS = 10;
/** Part of the coordinator's error message. */
const NOT_HELD = 'does not hold the lease';
/** Renewals and releases are registerBranch requests. They use the callback's branch id. */
const CALLBACK_BRANCH = '00';

export class Lease {
  readonly #coordinator: Coordinator;
  readonly #clock: Clock;
  readonly #request: TransactionRequest;
  readonly #durationMs: number;
  readonly #lost = new AbortController();
  readonly #heartbeats = new AbortController();
  /** The run's id, or undefined if there is no lease to renew or release. */
  #run: string | undefined;
  #cancelHeartbeat: (() => void) | undefined;
  /** When the last successful renewal was sent. The wall clock also covers system suspend. */
  #renewed: { readonly atMs: number; readonly wallMs: number };

  /** `requestedAtMs` is the clock's `nowMs` when the lease was requested. */
  constructor(
    { coordinator, clock }: Pick<Context, 'coordinator' | 'clock'>,
    request: TransactionRequest,
    granted: WorkflowRecord['lease'],
    requestedAtMs: number,
  ) {
    this.#coordinator = coordinator;
    this.#clock = clock;
    this.#request = request;
    this.#run = granted?.run;
    const seconds = request.options.retryIntervalSeconds ?? 0;
    const intervalSeconds = seconds > 0 ? seconds : DEFAULT_RETRY_INTERVAL_SECONDS;
    this.#durationMs = granted?.durationMs ?? intervalSeconds * 1000;
    this.#renewed = { atMs: requestedAtMs, wallMs: this.#clock.wallMs() };
    this.#scheduleHeartbeat();
  }

  /** Fires with a LeaseLostError. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** The fencing token, sent with each request. */
  get fields(): Readonly<Record<string, string>> {
    return this.#run === undefined ? {} : { run: this.#run };
  }

  /** Resolves once the lease is certain to last long enough to start a step. */
  async confirm(signal: AbortSignal | undefined): Promise<void> {
    while (this.#run !== undefined && this.#ageMs() > this.#durationMs / 2) {
      await this.#renew({ signal });
    }
  }

  /** Returns a LeaseLostError if the coordinator rejected the fencing token, otherwise `error`. */
  explain(error: unknown): unknown {
    if (!(error instanceof DtmError) || !error.message.includes(NOT_HELD)) return error;
    this.ended();
    this.#lost.abort(new LeaseLostError(this.#request.gid, error));
    return this.lost.reason;
  }

  stopHeartbeats(): void {
    this.#cancelHeartbeat?.();
    this.#heartbeats.abort();
  }

  /** Notes that the coordinator holds no lease for this run. */
  ended(): void {
    this.stopHeartbeats();
    this.#run = undefined;
  }

  async release(): Promise<void> {
    this.stopHeartbeats();
    if (this.#run === undefined) return;
    const timeout = new AbortController();
    const cancel = this.#clock.after(RELEASE_TIMEOUT_MS, () => timeout.abort(), 'timeout');
    await this.#send('release', { signal: timeout.signal }).catch(() => undefined);
    cancel();
  }

  #ageMs(): number {
    return Math.max(
      this.#clock.nowMs() - this.#renewed.atMs,
      this.#clock.wallMs() - this.#renewed.wallMs,
    );
  }

  #scheduleHeartbeat(): void {
    const { signal } = this.#heartbeats;
    if (signal.aborted) return;
    const beat = (): void => {
      const attemptTimeoutMs = this.#durationMs / ATTEMPTS_PER_LEASE;
      const sent =
        this.#run === undefined
          ? this.#coordinator.prepareWorkflow(this.#request, { signal })
          : this.#renew({ signal, attemptTimeoutMs });
      // After any error the next heartbeat tries again, and `confirm` holds steps back meanwhile.
      const next = (): void => this.#scheduleHeartbeat();
      sent.then(next, next);
    };
    const intervalMs = this.#durationMs / HEARTBEATS_PER_LEASE;
    this.#cancelHeartbeat = this.#clock.after(intervalMs, beat, 'heartbeat');
  }

  async #renew(options: AttemptOptions): Promise<void> {
    const sent = { atMs: this.#clock.nowMs(), wallMs: this.#clock.wallMs() };
    try {
      await this.#send('renew', options);
    } catch (error) {
      throw this.#heartbeats.signal.aborted ? error : this.explain(error);
    }
    this.#renewed = sent;
  }

  async #send(op: 'renew' | 'release', options: AttemptOptions): Promise<void> {
    const { gid, transactionType } = this.#request;
    const fields = { op, ...this.fields };
    await this.#coordinator.registerBranch(
      { gid, transactionType, branchId: CALLBACK_BRANCH, payload: undefined, fields },
      options,
    );
  }
}
