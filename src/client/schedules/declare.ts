// Declares a schedule for a saga, a message or a workflow. The cluster checks the values.

import type { Context } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { transactionBody } from '../coordinator/http-body.ts';
import { checkStep, type FieldsOf } from '../core/arguments.ts';
import { type Duration, durationMs } from '../core/duration.ts';
import { UsageError } from '../core/errors.ts';
import type { NewTransaction } from '../transactions/transaction.ts';
import { type ScheduleDescription, ScheduleHandle, sendToSchedule } from './handle.ts';

/** What an occurrence does while the schedule's last run has not ended. */
export type OverlapPolicy = ScheduleDescription['overlap'];

export interface ScheduleOptions extends CallOptions {
  /** The gid of each run is this id, `@` and the scheduled time. */
  readonly id: string;
  /** Five fields, such as `'30 2 * * *'`. Give this or `every`. */
  readonly cron?: string;
  /** The IANA time zone of `cron`, such as `'Europe/Berlin'`. Default: UTC. */
  readonly timeZone?: string;
  /** An interval of whole seconds, counted from 1970 in UTC. */
  readonly every?: Duration;
  /** Shifts the occurrences of `every`. */
  readonly offset?: Duration;
  /** With `'buffer_all'`, every occurrence runs, one after the other. */
  readonly overlap: OverlapPolicy;
  /** An occurrence that cannot start within this time, as in an outage, is missed. Default: 1 day. */
  readonly catchupWindow?: Duration;
  /** Whether a new schedule begins paused. It changes no existing one. */
  readonly paused?: boolean;
  /** A declaration with a lower version, as from an old worker, changes nothing. Default: 0. */
  readonly version?: number;
}

export const SCHEDULE_OPTIONS: FieldsOf<ScheduleOptions> = {
  id: true,
  cron: true,
  timeZone: true,
  every: true,
  offset: true,
  overlap: true,
  catchupWindow: true,
  paused: true,
  version: true,
  signal: true,
};

export async function declareSchedule(
  context: Context,
  request: NewTransaction,
  options: ScheduleOptions,
): Promise<ScheduleHandle> {
  checkStep(options, 'the options of a schedule', SCHEDULE_OPTIONS);
  const { id, cron, timeZone, overlap, paused, version, signal } = options;
  if ((overlap as unknown) === undefined)
    throw new UsageError(
      "a schedule needs the option overlap, for an occurrence that comes while the last run has not ended. With 'buffer_all' it runs afterwards, and with 'skip' it never runs",
    );
  const msOf = (option: 'every' | 'offset' | 'catchupWindow'): number | undefined => {
    const duration = options[option];
    return duration === undefined ? undefined : durationMs(duration, option);
  };
  const handle = new ScheduleHandle(context, id);
  const body = {
    cron,
    timeZone,
    everyMs: msOf('every'),
    offsetMs: msOf('offset'),
    overlap,
    catchupWindowMs: msOf('catchupWindow'),
    paused,
    version,
    transaction: { ...transactionBody({ ...request, gid: '' }), gid: undefined },
  };
  const response = await sendToSchedule(context, id, '', body, { signal });
  const { warnings = [] } = response as { readonly warnings?: readonly string[] };
  for (const warning of warnings) process.emitWarning(`schedule ${id}: ${warning}`, 'DtmWarning');
  return handle;
}
