// Rewrites a validation error from the cluster, which names an event of the request and a wire
// field (`events[2].refused_by`), so that it names the user's step and option instead. Pure.

import { InvalidRequestError } from '../../core/errors.ts';

/** Captures the text before the event, its index, the path of its field, and the rest. */
const ABOUT_EVENT = /^(.*?)events\[(\d+)\]((?:\.[^\s:]+)?)(.*)$/s;

/**
 * Maps wire fields to option names. The patterns are anchored, because the rest of a path may be a
 * user-defined name of a header or an input.
 */
const OPTIONS: readonly (readonly [RegExp, string])[] = [
  [/^compensation\.idempotency\.already_undone/, 'compensate.alreadyUndone'],
  [/^idempotency\.lookup\.not_found/, 'idempotency.lookup.notFound'],
  // A compensation inherits these options from its step, so the error names the step's option.
  [/^compensation\.(?=idempotency|headers)/, ''],
  [/^compensation/, 'compensate'],
  [/^refused_by(_5xx)?/, 'refusedBy'],
  [/^idempotency\.lifetime_ms$/, 'idempotency.lifetime, in ms,'],
  [/^idempotency\.lookup\.settle_ms$/, 'idempotency.lookup.settleTime, in ms,'],
  [/^duration_ms$/, 'its duration, in ms,'],
  [/^name$/, 'its name'],
  [/^$/, 'its call'],
];

const BEGIN_EVENT_TYPES: readonly string[] = [
  'step',
  'compensation',
  'sleep',
  'wait',
  'child',
  'cleanup',
];

/** `events` are the events of the rejected request. Any other error is returned unchanged. */
export function toStepError(
  error: unknown,
  events: readonly { readonly type: string; readonly name?: string }[],
): unknown {
  if (!(error instanceof InvalidRequestError)) return error;
  const [, before = '', at, path = '', after = ''] = ABOUT_EVENT.exec(error.message) ?? [];
  const event = events[Number(at)];
  if (event === undefined || !BEGIN_EVENT_TYPES.includes(event.type)) return error;
  const option = OPTIONS.reduce(
    (text, [wire, optionName]) => text.replace(wire, optionName),
    path.slice(1),
  );
  const rest = after.replace('so refused_by lists', 'so refusedBy lists');
  const message = `step ${event.name}: ${before}${option}${rest}`;
  return new InvalidRequestError(message, error.outcome, error);
}
