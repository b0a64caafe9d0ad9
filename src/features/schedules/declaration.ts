// Validates a request that declares a schedule. The schedule's transaction is read by the same
// parser as a submitted transaction.

import { isUtf8 } from 'node:buffer';
import type { CheckedInputOf } from '../../contract/index.ts';
import { validateInput } from '../../engine/execution/index.ts';
import type { ReadableState } from '../../engine/state/index.ts';
import { asRemote, type TransactionInput, workflowNameIn } from '../../engine/transaction/index.ts';
import { ApiError, type V1Deps } from '../../server/admin/call.ts';
import { forbiddenUrlOf } from '../../server/dtm/allowed-urls.ts';
import { TransactionBodyReader } from '../../server/dtm/http/transaction-body.ts';
import { inputLimits } from '../../server/dtm/input-defaults.ts';
import { textOf } from '../../server/dtm/input-limits.ts';
import { newKeySeed } from '../../server/dtm/provider-input.ts';
import type { UrlCheck } from '../../server/egress/index.ts';
import { InvalidRequestError } from '../../server/listener/errors.ts';
import { ambiguityOfCron, ambiguityOfZone, standardCron } from './ambiguities.ts';
import { cronProblem } from './calendar.ts';
import type { Declaration } from './commands.ts';
import {
  gidOfOccurrence,
  isSame,
  kindOfRun,
  SCHEDULE_LABEL,
  type Spec,
  scheduleOf,
  type Template,
  templateOf,
} from './schedule.ts';
import { knownFieldsOf, unknownFieldProblem } from './template-fields.ts';

type Input = CheckedInputOf<'POST /v1/schedules/{id}'>;
type Deps = Pick<V1Deps, 'settings' | 'egress'>;

const TEMPLATE_BYTES_MAX = 64 * 1_024;
/** Each run gets one more label, which names its schedule. */
const LABELS_MAX = 15;

function invalid(message: string): ApiError {
  return new ApiError('BAD_REQUEST', message);
}

/** @throws ApiError */
export function declarationOf(
  input: Input,
  deps: Deps,
  nowMs: number,
  isRemote = false,
): Declaration {
  const { id, version, overlap, catchupWindowMs, paused: isPaused } = input;
  const spec = specOf(input, nowMs);
  const transaction = transactionOf(input, deps);
  const { type, customData = '', options } = transaction;
  if (type !== 'saga' && type !== 'msg' && type !== 'workflow')
    throw invalid(`transaction.trans_type must be saga, msg or workflow, got ${type}`);
  const problem = problemOf(transaction, deps.egress.forClient({ isRemote }));
  if (problem !== undefined) throw invalid(`transaction: ${problem}`);
  if (overlap === 'cancel_other' && type !== 'workflow')
    throw invalid(
      `overlap cancel_other is only for a workflow, because a ${type} cannot be cancelled`,
    );
  const template = asTemplate(isRemote ? asRemote(transaction) : transaction, id);
  const bytes = Buffer.byteLength(JSON.stringify(template));
  if (bytes > TEMPLATE_BYTES_MAX)
    throw invalid(`transaction must be at most ${TEMPLATE_BYTES_MAX} bytes, got ${bytes}`);
  const name =
    (type === 'workflow' ? workflowNameIn(customData) : options.extensions?.name) ?? null;
  const keySeed = newKeySeed();
  return {
    id,
    version,
    hasStableGids: true,
    spec,
    overlap,
    catchupWindowMs,
    type,
    name,
    template,
    keySeed,
    isPaused,
  };
}

/**
 * Rejects ambiguous times and unknown fields. Checks only what differs from the stored schedule, so
 * that a stored schedule can always be declared again.
 * @throws ApiError
 */
export function requireUnambiguous(
  state: ReadableState,
  { transaction }: Pick<Input, 'transaction'>,
  { id, spec, template }: Declaration,
): void {
  const stored = scheduleOf(state, id)?.spec;
  const known = stored !== undefined && 'cron' in stored ? stored : undefined;
  const problem = [
    'cron' in spec && spec.cron !== known?.cron && ambiguityOfCron(spec.cron),
    'cron' in spec && spec.timeZone !== known?.timeZone && ambiguityOfZone(spec.timeZone),
    !(stored && isSame(template, templateOf(state, id))) && unknownFieldProblem(transaction),
  ].find((one) => typeof one === 'string');
  if (problem !== undefined) throw invalid(problem);
}

function specOf({ cron, timeZone, everyMs, offsetMs }: Input, nowMs: number): Spec {
  if (cron !== undefined && everyMs === undefined) {
    if (offsetMs !== undefined) throw invalid('offsetMs is only for an interval (everyMs)');
    const spec = { cron: standardCron(cron), timeZone: timeZone ?? 'UTC' };
    const problem = cronProblem(spec.cron, spec.timeZone, nowMs);
    if (problem !== undefined) throw invalid(problem);
    return spec;
  }
  if (cron !== undefined) throw invalid('a schedule cannot have both cron and an interval');
  if (everyMs === undefined) throw invalid('a schedule needs either cron or an interval (everyMs)');
  if (timeZone !== undefined) throw invalid('timeZone is only for cron; an interval has no zone');
  if ((offsetMs ?? 0) >= everyMs) throw invalid('offsetMs must be less than everyMs');
  return { everyMs, offsetMs: offsetMs ?? 0 };
}

function transactionOf({ id, transaction }: Input, { settings }: Deps): TransactionInput {
  if (Object.keys(transaction).some((key) => key.toLowerCase() === 'gid'))
    throw invalid('transaction must have no gid, because each run gets its own');
  const reader = new TransactionBodyReader(inputLimits(settings.current), { sanitizesGids: false });
  try {
    return reader.readTransaction(
      JSON.stringify({ ...knownFieldsOf(transaction), gid: gidOfOccurrence(id, 0) }),
    );
  } catch (error) {
    throw error instanceof InvalidRequestError ? invalid(`transaction: ${error.message}`) : error;
  }
}

function problemOf(transaction: TransactionInput, egress: UrlCheck): string | undefined {
  const { type, steps, protocol = 'http', queryPrepared, options } = transaction;
  if (type !== 'workflow' && steps === undefined) return 'steps must not be empty';
  if (type === 'workflow' && (protocol !== 'http' || queryPrepared === undefined))
    return 'a workflow needs the protocol http, and its callback URL as query_prepared';
  // A template stores its payloads as text.
  if (transaction.payloads?.every((payload) => isUtf8(payload)) === false)
    return 'the payloads of a schedule must be UTF-8';
  const labels = Object.keys(options.extensions?.labels ?? {});
  if (labels.length > LABELS_MAX || labels.includes(SCHEDULE_LABEL))
    return `labels must be at most ${LABELS_MAX}, and none named ${SCHEDULE_LABEL}, which each run gets`;
  const rejection = validateInput(transaction, kindOfRun(transaction));
  return rejection?.kind === 'error' ? rejection.message : forbiddenUrlOf(egress, transaction);
}

/**
 * Drops the random seed that the parser has drawn, so that the same request gives the same
 * template.
 */
function asTemplate(transaction: TransactionInput, id: string): Template {
  const { payloads, options } = transaction;
  const labels = { ...options.extensions?.labels, [SCHEDULE_LABEL]: id };
  const extensions = { ...options.extensions, labels };
  delete extensions.keySeed;
  delete extensions.positionalGid;
  return {
    ...transaction,
    workflowEnd: undefined,
    workflowRun: undefined,
    payloads: payloads?.map(textOf),
    options: { ...options, extensions },
  };
}
