// The options of a step with an idempotency key, and their form on the wire. Pure.
//
// Source: docs/protocol.md §15.

import { checkFields, checkObject, checkText, invalidOption } from './arguments.ts';
import { type Duration, durationMs } from './duration.ts';
import type { FieldRule, FieldValue, JsonPointer } from './outcome-rule.ts';

export interface KeyOptions {
  /** How long the provider keeps a key. Past that, an unknown outcome is not repeated. Default: 1 day. */
  readonly lifetime?: Duration;
}

export interface CallKeyOptions extends KeyOptions {
  /** Default: `Idempotency-Key`. */
  readonly header?: string;
  /** A rollback queries this URL by GET, instead of repeating an action of unknown outcome. */
  readonly lookup?: {
    /** `{idempotency_key}` stands for the action's key. A 2xx is its result, and a 404 means not done. */
    readonly url: string;
    /** A 404 counts only this long after the rollback began. Default: 5 min. */
    readonly settleTime?: Duration;
  };
}

export interface ProviderRequestOptions {
  /** Default: POST. */
  readonly method?: 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** `form` sends the payload as application/x-www-form-urlencoded. Default: JSON. */
  readonly encoding?: 'json' | 'form';
}

/**
 * A response that proves that nothing was done. The repeat of a success can also get 400, 403 or
 * 422, so as plain numbers they refuse only a first attempt. `{ status }` applies to every attempt.
 */
export type ProviderRefusal =
  | number
  | { readonly status: number }
  | { readonly status: number; readonly path: JsonPointer; readonly values: readonly FieldValue[] }
  | { readonly status: number; readonly path: JsonPointer; readonly except: readonly FieldValue[] };

/** For a provider that also reports a refusal with a 2xx. */
export interface ProviderOutcome {
  readonly field: FieldRule;
}

export interface IdempotencyOnWire {
  readonly header?: string | undefined;
  readonly lifetime_ms?: number | undefined;
  readonly lookup?: { readonly url: string; readonly settle_ms?: number | undefined } | undefined;
}

const CALL_FIELDS = { lifetime: true, header: true, lookup: true } as const;

/** The cluster checks the values. @throws UsageError */
export function idempotencyOnWire(
  options: 'key' | CallKeyOptions,
  kind: 'call' | 'code',
): IdempotencyOnWire {
  if (options === 'key') return {};
  if (typeof options !== 'object')
    throw invalidOption('idempotency', "'key' or an object", options);
  const fields = kind === 'call' ? CALL_FIELDS : ({ lifetime: true } as const);
  checkFields(checkObject(options, 'idempotency'), 'idempotency', fields);
  const { header, lifetime, lookup } = options;
  return {
    header,
    lifetime_ms: msOf(lifetime, 'idempotency.lifetime'),
    lookup: lookup === undefined ? undefined : lookupOnWire(lookup),
  };
}

function lookupOnWire(lookup: NonNullable<CallKeyOptions['lookup']>): IdempotencyOnWire['lookup'] {
  const option = 'idempotency.lookup';
  checkFields(checkObject(lookup, option), option, { url: true, settleTime: true });
  checkText(lookup.url, `${option}.url`);
  return { url: lookup.url, settle_ms: msOf(lookup.settleTime, `${option}.settleTime`) };
}

function msOf(duration: Duration | undefined, option: string): number | undefined {
  return duration === undefined ? undefined : Math.ceil(durationMs(duration, option));
}
