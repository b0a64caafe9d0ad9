// The lease of one run of a workflow: its heartbeats, and what the run knows of it (docs/protocol.md §5.10).
//
// A coordinator without leases grants none. Then the heartbeat is a prepareWorkflow, which makes Assent
// postpone its callback, and nothing is fenced.

import type { AttemptOptions, Coordinator, WorkflowRecord } from '../coordinator/coordinator.ts';
import { DtmError, LeaseLostError } from '../errors.ts';
import type { TransactionRequest } from '../transaction.ts';

const HEARTBEATS_PER_LEASE = 6;
/** A node that hangs is given up early enough to renew at another. */
const ATTEMPTS_PER_LEASE = 4;
/** A lease that is not released expires, so the caller is not kept waiting for it. */
const RELEASE_TIMEOUT_MS = 2_000;
const DEFAULT_RETRY_INTERVAL_SECONDS = 10;
/** The coordinator's words. */
const NOT_HELD = 'does not hold the lease';
/** A request needs a branch id: this is the one of the callback. */
const OWN_BRANCH = '00';

export class Lease {
  readonly #coordinator: Coordinator;
  readonly #request: TransactionRequest;
  readonly #durationMs: number;
  readonly #lost = new AbortController();
  readonly #heartbeats = new AbortController();
  /** Undefined: there is no lease to renew or release. */
  #run: string | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** When the last renewal that succeeded was sent. The wall clock also runs while the machine is suspended. */
  #renewed: { readonly atMs: number; readonly wallMs: number };

  /** `askedAtMs`: by `performance.now()`. */
  constructor(
    coordinator: Coordinator,
    request: TransactionRequest,
    granted: WorkflowRecord['lease'],
    askedAtMs: number,
  ) {
    this.#coordinator = coordinator;
    this.#request = request;
    this.#run = granted?.run;
    const seconds = request.options.retryIntervalSeconds ?? 0;
    const intervalSeconds = seconds > 0 ? seconds : DEFAULT_RETRY_INTERVAL_SECONDS;
    this.#durationMs = granted?.durationMs ?? intervalSeconds * 1000;
    this.#renewed = { atMs: askedAtMs, wallMs: Date.now() };
    this.#planHeartbeat();
  }

  /** Fires with a LeaseLostError. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** What a request carries so that the coordinator can refuse it when the lease is lost. */
  get fields(): Readonly<Record<string, string>> {
    return this.#run === undefined ? {} : { run: this.#run };
  }

  /** Returns only when the lease is certain to last for a while: a step may start then. */
  async confirm(signal: AbortSignal | undefined): Promise<void> {
    while (this.#run !== undefined && this.#ageMs() > this.#durationMs / 2) {
      await this.#renew({ signal });
    }
  }

  /** The error of a request, or a LeaseLostError where it says so. */
  explain(error: unknown): unknown {
    if (!(error instanceof DtmError) || !error.message.includes(NOT_HELD)) return error;
    this.ended();
    this.#lost.abort(new LeaseLostError(this.#request.gid, error));
    return this.lost.reason;
  }

  stopHeartbeats(): void {
    clearTimeout(this.#timer);
    this.#heartbeats.abort();
  }

  /** The coordinator has no lease of this run any more. */
  ended(): void {
    this.stopHeartbeats();
    this.#run = undefined;
  }

  async release(): Promise<void> {
    this.stopHeartbeats();
    if (this.#run === undefined) return;
    const signal = AbortSignal.timeout(RELEASE_TIMEOUT_MS);
    await this.#send('release', { signal }).catch(() => undefined);
  }

  #ageMs(): number {
    return Math.max(performance.now() - this.#renewed.atMs, Date.now() - this.#renewed.wallMs);
  }

  #planHeartbeat(): void {
    const { signal } = this.#heartbeats;
    if (signal.aborted) return;
    const beat = (): void => {
      const attemptTimeoutMs = this.#durationMs / ATTEMPTS_PER_LEASE;
      const sent =
        this.#run === undefined
          ? this.#coordinator.prepareWorkflow(this.#request, { signal })
          : this.#renew({ signal, attemptTimeoutMs });
      // After any error the next heartbeat tries again, and `confirm` holds steps back meanwhile.
      const next = (): void => this.#planHeartbeat();
      sent.then(next, next);
    };
    this.#timer = setTimeout(beat, this.#durationMs / HEARTBEATS_PER_LEASE).unref();
  }

  async #renew(options: AttemptOptions): Promise<void> {
    const sent = { atMs: performance.now(), wallMs: Date.now() };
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
      { gid, transactionType, branchId: OWN_BRANCH, payload: undefined, fields },
      options,
    );
  }
}
