// A client's view of one typed (durable) workflow: signal it, cancel it, and get its status or
// result. A worker executes the workflow's function in runs, each under a lease from the cluster.

import type { CallOptions } from '../coordinator/coordinator.ts';
import { AlreadyEndedError } from '../core/already-ended.ts';
import { checkString } from '../core/arguments.ts';
import { type Clock, pause } from '../core/clock.ts';
import { CancelledError, GidTakenError, markOutcomeUnknown, UsageError } from '../core/errors.ts';
import type { InputOf } from '../core/schema.ts';
import { checkGid } from '../transactions/transaction.ts';
import type { Effect } from '../transactions/transaction-record.ts';
import { type SignalOptions, type Signals, signalOf, type Workflow } from './definition.ts';
import { WorkflowNotFoundError, workflowFailure } from './errors.ts';
import { validateTwice } from './validation.ts';
import { readValue } from './values.ts';
import { canonical, fromJson, toJson, type WorkflowView, type WorkflowWire } from './wire.ts';
import type { Run } from './worker/run.ts';

export interface WorkflowStatus {
  /** Only `succeed` and `failed` are final. */
  readonly status: 'running' | 'aborting' | 'succeed' | 'failed';
  /** What the workflow waits for, such as "the signal approval". */
  readonly waitingFor: string | undefined;
  /** The last error of the step, compensation or callback that is being retried. */
  readonly error: string | undefined;
  readonly rollbackReason: string | undefined;
  /** The steps that `flow.commit()` has excluded from any rollback. Absent if there are none. */
  readonly committed?: readonly string[];
  /**
   * The number of the current generation, if the workflow has used continue-as-new, which starts
   * the next. The steps of earlier generations are never rolled back.
   */
  readonly generation?: number;
  /** Set if a pivot delays or limits the rollback. */
  readonly cancellation?: Exclude<Cancellation['state'], 'accepted'>;
  /** The steps that the rollback leaves done or in doubt. Absent if there are none. */
  readonly effects?: readonly Effect[];
  /** The signals that were accepted, and that the function has not received. Absent if there are none. */
  readonly untakenSignals?: NonNullable<WorkflowView['untaken_signals']>;
}

export interface Cancellation {
  /**
   * The workflow takes no further step. `pending`: a pivot may have been sent, and its outcome decides
   * what is undone. `too_late`: a pivot has succeeded, so it and the steps before it stay.
   */
  readonly state: 'accepted' | 'pending' | 'too_late';
}

/** With `void`, programs can go on returning `cancel()` as a `Promise<void>`. */
type CancelResult = Cancellation & Awaited<Promise<void>>;

/** Resolves when a run in this process ends, with the cluster's last response to it. */
export type LocalRun = Promise<WorkflowView | undefined>;

/** The worker in this process that can run the workflow. A plain client's handle has none. */
export interface Host {
  /**
   * Calls `send` with the id of a new run if the worker has capacity, and drives the run if it gets
   * the lease.
   */
  resumeBy(
    gid: string,
    send: (run: string | undefined) => Promise<WorkflowView>,
  ): Promise<{ readonly ended: LocalRun } | undefined>;
  /**
   * Replays a suspended workflow without running a step, to record compensations that a deploy has
   * added since.
   */
  replay(gid: string, options: CallOptions): Promise<void>;
  liveRun(gid: string): Pick<Run, 'refresh' | 'signalled'> | undefined;
}

interface HandleDeps {
  readonly wire: WorkflowWire;
  readonly clock: Clock;
  readonly newId: () => string;
  readonly workflow: Workflow;
  readonly host?: Host;
  readonly run?: LocalRun;
}

/**
 * `result` long-polls. After a minute, its delay between polls grows to a fraction of the time
 * waited so far.
 */
const PAUSE_AFTER_MS = 60_000;
const PAUSE_FRACTION = 0.02;
const PAUSE_MS_MIN = 10;
const PAUSE_MS_MAX = 5 * 60_000;
/**
 * An overloaded node responds to a long poll at once. Each that returns sooner than this doubles
 * the backoff.
 */
const LONG_POLL_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 2_000;

export class WorkflowHandle<Result = unknown, Declared extends Signals = Signals> {
  readonly gid: string;
  readonly #deps: HandleDeps;
  #run: LocalRun | undefined;

  /** @internal */
  constructor(gid: string, deps: HandleDeps) {
    this.gid = checkGid(gid);
    this.#deps = deps;
    this.#run = deps.run;
  }

  /**
   * Resolves when the signal is stored durably. It may be sent before the workflow waits for it.
   * Retrying is safe; for a repeatable signal, pass the same `id`. Throws a RefusedError if the
   * signal comes too late, or was already sent with other data.
   */
  async signal<Name extends keyof Declared & string>(
    signal: Name,
    data: InputOf<Declared[Name]>,
    options: SignalOptions & CallOptions = {},
  ): Promise<void> {
    const { wire, workflow, host, newId } = this.#deps;
    const { name, schema, isRepeatable } = signalOf(workflow, signal, options.key);
    if (options.id !== undefined) checkString(options.id, 'id');
    if (options.id !== undefined && !isRepeatable)
      throw new UsageError(`the signal ${name} arrives only once, so it takes no id`);
    // A repeatable signal always gets an id, so that the cluster deduplicates our own retries.
    const named = isRepeatable ? { name: `${name}#`, id: options.id ?? newId() } : { name };
    const json = canonical(toJson(data ?? null));
    const checked = await validateTwice(schema, () => fromJson(json));
    if ('problem' in checked)
      throw new UsageError(`the signal ${name} is invalid: ${checked.problem}`);
    const send = (run: string | undefined): Promise<WorkflowView> =>
      wire.signal(
        { gid: this.gid, workflow: workflow.name, ...named, data: json, run },
        { signal: options.signal },
      );
    if (host === undefined) await send(undefined);
    else {
      const resumed = await host.resumeBy(this.gid, send);
      if (resumed !== undefined) this.#run = resumed.ended;
      else if (isRepeatable) host.liveRun(this.gid)?.refresh();
      else host.liveRun(this.gid)?.signalled(name, json);
    }
  }

  /** Resolves when the rollback is decided. Throws a RefusedError if the workflow has succeeded. */
  async cancel(reason = '', options: CallOptions = {}): Promise<CancelResult> {
    checkString(reason, 'reason');
    const { status } = await this.#query(false, options);
    // Replays first, to record any new compensations: the cluster rolls back only what is recorded,
    // and may never call a worker.
    if (status === 'prepared') await this.#deps.host?.replay(this.gid, options);
    const { cancellation = 'accepted' } = await this.#deps.wire.cancel(this.gid, reason, options);
    this.#deps.host?.liveRun(this.gid)?.refresh();
    return { state: cancellation } as CancelResult;
  }

  async status(options: CallOptions = {}): Promise<WorkflowStatus> {
    const view = await this.#query(false, options).catch((error: unknown): WorkflowView => {
      if (!(error instanceof AlreadyEndedError)) throw error;
      return { status: error.ending === 'succeeded' ? 'succeed' : 'failed' };
    });
    const { status, waiting_for: waitingFor, error, reason, committed, generation } = view;
    return {
      status: status === 'prepared' || status === 'submitted' ? 'running' : status,
      waitingFor,
      error,
      rollbackReason: reason,
      ...(committed && { committed }),
      ...(generation === undefined ? {} : { generation }),
      ...(view.cancellation && { cancellation: view.cancellation }),
      ...(view.failure?.effects && { effects: view.failure.effects }),
      ...(view.untaken_signals && { untakenSignals: view.untaken_signals }),
    };
  }

  /** Waits for the end, however long it takes. Throws a WorkflowFailedError if it has failed. */
  async result(options: CallOptions = {}): Promise<Result> {
    const { clock } = this.#deps;
    const startedMs = clock.nowMs();
    let view = await unlessCancelled(this.#run, options.signal);
    let backoffMs = PAUSE_MS_MIN;
    for (let polls = 0; view?.status !== 'succeed'; polls += 1) {
      if (view?.status === 'failed') throw workflowFailure(this.gid, view);
      const ageMs = clock.nowMs() - startedMs;
      const pauseMs = ageMs < PAUSE_AFTER_MS ? 0 : Math.min(PAUSE_MS_MAX, ageMs * PAUSE_FRACTION);
      if (polls > 0) await pause(clock, Math.max(pauseMs, backoffMs), options.signal, 'poll');
      const sentMs = clock.nowMs();
      view = await this.#query(true, options).catch((error: unknown) => {
        if (error instanceof AlreadyEndedError) throw error;
        // A failed query has no effect, but the caller asks about the workflow, which goes on. So
        // the error's outcome is `unknown`, unless the workflow was never found.
        const isAbsent = error instanceof GidTakenError || error instanceof WorkflowNotFoundError;
        throw isAbsent && view === undefined ? error : markOutcomeUnknown(error);
      });
      const wasLongPoll = clock.nowMs() - sentMs >= LONG_POLL_MS_MIN;
      backoffMs = wasLongPoll ? PAUSE_MS_MIN : Math.min(BACKOFF_MS_MAX, 2 * backoffMs);
    }
    return readValue(this.#deps.workflow, `the result of ${this.gid}`, view.result) as Result;
  }

  async #query(waits: boolean, options: CallOptions): Promise<WorkflowView> {
    const { wire, workflow } = this.#deps;
    const view = await wire.query(this.gid, waits, options);
    if (view.workflow === workflow.name) return view;
    throw new GidTakenError(
      `gid ${this.gid} belongs to the workflow ${view.workflow}, and not to ${workflow.name}`,
    );
  }
}

async function unlessCancelled<T>(
  work: Promise<T> | undefined,
  signal: AbortSignal | undefined,
): Promise<T | undefined> {
  if (work === undefined || signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const stop = (): void =>
      reject(new CancelledError('cancelled by the caller', 'unknown', signal.reason));
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop, { once: true });
    work.finally(() => signal.removeEventListener('abort', stop)).then(resolve, reject);
  });
}
