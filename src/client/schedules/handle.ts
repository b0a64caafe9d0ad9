// The handle of a schedule, which reads and operates it through /v1/schedules.

import type { Context } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { checkStep, invalidOption } from '../core/arguments.ts';
import { CoordinatorError, UsageError } from '../core/errors.ts';
import { isDate } from '../core/realms.ts';
import { requestId } from '../core/request-id.ts';

/** What became of `count` consecutive occurrences, of which `scheduledMs` is the first. */
export interface ScheduleEvent {
  readonly scheduledMs: number;
  readonly outcome: 'started' | 'skipped' | 'paused' | 'missed' | 'in_doubt';
  readonly count: number;
  readonly gid: string | null;
  /** Null until its run has ended. */
  readonly status: 'succeed' | 'failed' | null;
  readonly reason: string | null;
}

/** Times are Unix milliseconds. */
export interface ScheduleDescription {
  readonly id: string;
  readonly version: number;
  readonly cron: string | null;
  readonly timeZone: string | null;
  readonly everyMs: number | null;
  readonly offsetMs: number | null;
  readonly overlap: 'skip' | 'buffer_one' | 'buffer_all' | 'cancel_other' | 'allow_all';
  readonly catchupWindowMs: number;
  /** Runs start in this name. */
  readonly owner: string;
  /** `waiting`: for the end of the last run. For `stalled`, `blocked` and `revoked`, see `problem`. */
  readonly state: 'active' | 'waiting' | 'stalled' | 'paused' | 'blocked' | 'revoked';
  readonly problem: string | null;
  readonly paused: {
    readonly sinceMs: number;
    readonly by: string;
    readonly reason: string;
  } | null;
  /** The next occurrence that can start. */
  readonly nextMs: number;
  /** Five occurrences from `nextMs` on. */
  readonly upcoming: readonly number[];
  readonly timesChangedMs: number | null;
  readonly runningGid: string | null;
  /** Runs of backfills and triggers that have not started. */
  readonly queued: number;
  readonly counts: Readonly<
    Record<'started' | 'failed' | 'skipped' | 'paused' | 'missed' | 'inDoubt', number>
  >;
  /** The last ten, newest first. */
  readonly events: readonly ScheduleEvent[];
  /** The spans whose occurrences have no run, each without its `untilMs`. */
  readonly gaps: readonly {
    readonly fromMs: number;
    readonly untilMs: number;
    readonly inDoubt: boolean;
  }[];
}

export interface TriggerOptions extends CallOptions {
  /**
   * The idempotency key, of up to 64 characters. A repeat within 90 days gets the first run's gid.
   * A handler or a step must give it.
   */
  readonly id?: string;
}

export interface BackfillOptions extends CallOptions {
  readonly from: Date;
  /** Included. The period has at most 400 occurrences. */
  readonly to: Date;
  /** Also starts those that may have run: before its creation, a restore or a change of its times. */
  readonly includeInDoubt?: boolean;
  /** Also repeats those whose runs were rolled back whole, under new gids. */
  readonly includeRolledBack?: boolean;
}

export interface BackfilledOccurrence {
  readonly scheduledMs: number;
  readonly gid: string;
  /** Only `queued` ones start. `forgotten`: older than the last 64 gaps. `pending`: it may still run, although its gid is not found. */
  readonly state: 'queued' | 'ran' | 'in_doubt' | 'forgotten' | 'pending';
}

/** With a body it is a POST. @internal */
export async function sendToSchedule(
  { coordinator }: Pick<Context, 'coordinator'>,
  id: string,
  action: string,
  body: Readonly<Record<string, unknown>> | undefined,
  { signal }: CallOptions,
): Promise<unknown> {
  if (!(coordinator instanceof HttpCoordinator))
    throw new UsageError('schedules need an HTTP client, and this one uses gRPC');
  const route = `/v1/schedules/${encodeURIComponent(id)}${action}`;
  return await coordinator.send(route, body, { signal });
}

/** Turns the error for an unknown id into undefined. Any other 404 stays an error. */
function ifAbsent(error: unknown): undefined {
  if (error instanceof CoordinatorError && error.message.startsWith('there is no schedule '))
    return undefined;
  throw error;
}

export class ScheduleHandle {
  readonly id: string;
  readonly #context: Context;

  /** @internal */
  constructor(context: Context, id: string) {
    // A URL's path drops a segment of dots.
    if (typeof id !== 'string' || /^\.*$/.test(id))
      throw invalidOption('id', "a name such as 'nightly-payouts'", id);
    this.id = id;
    this.#context = context;
  }

  /** Undefined if there is no such schedule. */
  async describe(options: CallOptions = {}): Promise<ScheduleDescription | undefined> {
    const found = await this.#send('', undefined, options).catch(ifAbsent);
    return found as ScheduleDescription | undefined;
  }

  /** Starts no more occurrences, and drops the queued runs. Running ones go on. */
  async pause(options: CallOptions & { readonly reason?: string } = {}): Promise<void> {
    await this.#send('/pause', { reason: options.reason }, options);
  }

  /** The occurrences of the pause are not caught up. */
  async resume(options: CallOptions = {}): Promise<void> {
    await this.#send('/resume', {}, options);
  }

  /** Queues one extra run behind the last. Its gid can be read, awaited and cancelled at once. */
  async trigger(options: TriggerOptions = {}): Promise<string> {
    checkStep(options, 'the options of trigger', { id: true, signal: true });
    const { id: given } = options;
    // An undefined id is a missing field of the caller's event, and each repeat would start a run.
    if ('id' in options && (typeof given !== 'string' || !/^.{1,64}$/s.test(given)))
      throw invalidOption('id', 'text of 1 to 64 characters', given);
    // With this prefix, the run's gid has its time instead of the id's hash.
    const id = requestId(given, () => `assent-random:${this.#context.newRunId()}`);
    const response = await id.send(() => this.#send('/trigger', { requestId: id.value }, options));
    return (response as { readonly gid: string }).gid;
  }

  /** Queues the occurrences of a period that have not run, and says what becomes of each. */
  async backfill(options: BackfillOptions): Promise<readonly BackfilledOccurrence[]> {
    const fields = {
      from: true,
      to: true,
      includeInDoubt: true,
      includeRolledBack: true,
      signal: true,
    } as const;
    checkStep(options, 'the options of backfill', fields);
    const msOf = (option: 'from' | 'to'): number => {
      const date: unknown = options[option];
      if (isDate(date) && !Number.isNaN(date.getTime())) return date.getTime();
      throw invalidOption(option, 'a valid Date', date);
    };
    const { includeInDoubt, includeRolledBack } = options;
    const body = { fromMs: msOf('from'), toMs: msOf('to'), includeInDoubt, includeRolledBack };
    const response = await this.#send('/backfill', body, options);
    return (response as { readonly occurrences: readonly BackfilledOccurrence[] }).occurrences;
  }

  /** Running transactions go on. It also resolves if there is no such schedule. */
  async delete(options: CallOptions = {}): Promise<void> {
    await this.#send('/delete', {}, options).catch(ifAbsent);
  }

  #send(
    action: string,
    body: Readonly<Record<string, unknown>> | undefined,
    options: CallOptions,
  ): Promise<unknown> {
    return sendToSchedule(this.#context, this.id, action, body, options);
  }
}
