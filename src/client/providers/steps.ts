// Makes a step of a workflow or of a saga from the rules of a provider's operation. Pure.

import { checkFields, checkObject, checkStringMap, invalidOption } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import { fingerprintedAs } from '../core/payload.ts';
import { typed } from '../core/schema.ts';
import type { Fallback } from '../transactions/follow.ts';
import type { SagaStep } from '../transactions/saga.ts';
import type { StepResult } from '../transactions/step-options.ts';
import type { CallStep, CompensationCall } from '../typed-workflows/step-options.ts';
import type {
  Fields,
  FollowRules,
  OperationRules,
  ProviderRules,
  StatusRules,
  UndoRules,
} from './rules.ts';
import type { PresetCallOptions, PresetOptions, PresetSagaOptions, UndoOptions } from './types.ts';

/** An operation at a provider. `name` is like `stripe.refund`. */
export interface Endpoint {
  readonly name: string;
  readonly provider: ProviderRules;
  readonly rules: OperationRules;
  /** The application's, for every step. */
  readonly headers: Readonly<Record<string, string>>;
}

type Options = PresetOptions & UndoOptions & { readonly id?: unknown };
type Shared = Required<
  Pick<CallStep, 'encoding' | 'idempotency' | 'headers' | 'refusedBy' | 'unlistedErrors'>
> &
  Pick<Undo, 'outcome' | 'follow'> & { readonly payload: Fields };
type Undo = Omit<Fallback, 'when'> & Required<Pick<Fallback, 'inputs'>>;

const ID = '{id}';

/** @throws UsageError */
export function workflowStepOf(endpoint: Endpoint, options: Options & PresetCallOptions): CallStep {
  checkOptions(endpoint, options, { retry: true, optional: true, timeout: true });
  const { retry, optional, timeout } = options;
  const shared = sharedOf(endpoint, options);
  const compensate = compensationOf(endpoint, options, shared.payload);
  return {
    url: urlOf(endpoint, options.id),
    ...shared,
    ...(compensate === undefined ? { pivot: true } : { compensate }),
    ...{ result: typed() },
    ...(retry !== undefined && { retry }),
    ...(optional !== undefined && { optional }),
    ...(timeout !== undefined && { timeout }),
  };
}

/** @throws UsageError */
export function sagaStepOf(endpoint: Endpoint, options: Options & PresetSagaOptions): SagaStep {
  checkOptions(endpoint, options, { name: true, inputs: true });
  const { id, name } = options;
  const isIdLater = typeof id === 'object' && id !== null;
  const inputs = { ...options.inputs, ...(isIdLater && { id: id as StepResult }) };
  const shared = sharedOf(endpoint, options, Object.keys(inputs));
  const step = {
    action: isIdLater ? endpoint.provider.url + endpoint.rules.path : urlOf(endpoint, id),
    ...shared,
    ...(name !== undefined && { name }),
    ...(Object.keys(inputs).length > 0 && { inputs }),
  };
  const undo = compensationOf(endpoint, options, shared.payload);
  if (undo === undefined) return { ...step, compensate: '', pivot: true };
  const copied = endpoint.rules.compensation?.copied?.find((field) => field in inputs);
  if (copied !== undefined)
    throw new UsageError(`${endpoint.name} needs ${copied} in its payload, for the compensation`);
  return {
    ...step,
    compensate: undo.url,
    compensatePayload: undo.payload,
    compensateInputs: Object.fromEntries(
      Object.entries(undo.inputs).map(([field, path]) => [field, { path }]),
    ),
    compensateOutcome: undo.outcome,
    compensateRules: { follow: undo.follow, implied: undo.implied, fallback: undo.fallback },
    ...(undo.alreadyUndone && { alreadyUndone: undo.alreadyUndone }),
    ...(undo.undoneIf && { undoneIf: undo.undoneIf }),
  };
}

function checkOptions(
  { name, rules }: Endpoint,
  options: Options,
  more: Readonly<Record<string, true>>,
): void {
  const what = `the options of ${name}`;
  checkFields(options, what, {
    payload: true,
    headers: true,
    acceptPending: true,
    refusedBy: true,
    ...(rules.path.includes(ID) && { id: true }),
    ...(rules.compensation && { pivot: true, compensatePayload: true }),
    ...more,
  });
  checkStringMap(options.headers, 'headers');
  if (!Array.isArray(options.refusedBy ?? []))
    throw invalidOption('refusedBy', 'a list of refusals', options.refusedBy);
  const { pivot, acceptPending = false }: { pivot?: unknown; acceptPending?: unknown } = options;
  if (pivot !== undefined && pivot !== true) throw invalidOption('pivot', 'true', pivot);
  if (typeof acceptPending !== 'boolean')
    throw invalidOption('acceptPending', 'true or false', acceptPending);
  if (pivot && options.compensatePayload !== undefined)
    throw new UsageError(
      `${name} has no compensation as a pivot, so it takes no compensatePayload`,
    );
}

function urlOf({ name, provider, rules }: Endpoint, id: unknown): string {
  if (!rules.path.includes(ID)) return provider.url + rules.path;
  // URL parsers resolve dot segments even when they are escaped.
  if (typeof id !== 'string' || /^\.{0,2}$/.test(id))
    throw invalidOption(`the id of ${name}`, "an id of the provider's", id);
  return provider.url + rules.path.replace(ID, encodeURIComponent(id));
}

/** `later` names the fields that the cluster adds to the payload. */
function sharedOf(
  { name, provider, rules, headers }: Endpoint,
  options: Options,
  later: readonly string[] = [],
): Shared {
  const what = `the payload of ${name}`;
  // A refund without its payload, as after a misspelling, would be one of the whole amount.
  const given = 'payload' in options ? checkObject(options.payload, what) : {};
  const missing = rules.required?.find(
    (field) => given[field] === undefined && !later.includes(field),
  );
  if (missing !== undefined) throw new UsageError(`${what} needs ${missing}`);
  const variant = rules.variants?.find(({ when }) =>
    when.every((one) => given[one] || later.includes(one)),
  );
  const { defaults, fixed } = variant ?? rules;
  const payload = withFixed({ ...defaults, ...given }, fixed, what);
  const { fingerprinted } = rules;
  return {
    payload: fingerprinted
      ? fingerprintedAs(payload, { ...fingerprinted.defaults, ...given, ...fingerprinted.fixed })
      : payload,
    encoding: provider.encoding,
    idempotency: { header: provider.keyHeader, lifetime: provider.keyLifetimeMs },
    headers: mergedHeaders(provider.headers, variant?.headers, headers, options.headers),
    refusedBy: [...rules.refusedBy, ...(options.refusedBy ?? [])],
    unlistedErrors: provider.unlistedErrors,
    outcome: outcomeOf(rules.outcome, options.acceptPending),
    ...followOf(provider, rules.follow, options.id),
  };
}

function outcomeOf(
  { pending = [], ...field }: StatusRules,
  acceptsPending = false,
): Undo['outcome'] {
  if (acceptsPending) return { field: { ...field, success: [...field.success, ...pending] } };
  return { field: { ...field, ...(pending.length > 0 && { ongoing: pending }) } };
}

/** An `id` that is no text comes from an earlier step of a saga, so the cluster fills it in. */
function followOf(
  provider: ProviderRules,
  rules: FollowRules | undefined,
  id?: unknown,
): Pick<Undo, 'follow'> {
  if (rules === undefined) return {};
  const urlOf = (path: string): string =>
    provider.url + (typeof id === 'string' ? path.replace(ID, encodeURIComponent(id)) : path);
  const { url, cancelUrl, overdueMs } = rules;
  const urls = {
    ...(url && { url: urlOf(url) }),
    ...(cancelUrl && { cancelUrl: urlOf(cancelUrl) }),
  };
  return {
    follow: { id: rules.id, ...urls, webhooks: provider.webhooks.name, overdueAfter: overdueMs },
  };
}

function undoOf(provider: ProviderRules, rules: UndoRules): Undo {
  const { path, inputs, outcome, follow, implied, alreadyUndone } = rules;
  return {
    url: provider.url + path,
    inputs,
    outcome: outcomeOf(outcome),
    ...followOf(provider, follow),
    ...(implied && { implied }),
    ...(alreadyUndone && { alreadyUndone }),
  };
}

function compensationOf(
  { name, provider, rules }: Endpoint,
  { pivot, acceptPending, compensatePayload = {} }: Options,
  payload: Fields,
): (CompensationCall & Undo) | undefined {
  const undo = rules.compensation;
  if (undo === undefined || pivot) return undefined;
  const what = `the compensatePayload of ${name}`;
  const given = checkObject(compensatePayload, what);
  const taken = Object.keys(undo.inputs).find((field) => field in given);
  if (taken !== undefined)
    throw new UsageError(`${what} cannot have ${taken}, which the preset sets`);
  const { copied = [], fallback, undoneIf } = undo;
  const derived = Object.fromEntries(copied.map((field) => [field, payload[field]]));
  return {
    ...undoOf(provider, undo),
    payload: withFixed({ ...derived, ...given }, undo.fixed, what),
    ...(fallback && { fallback: { when: fallback.when, ...undoOf(provider, fallback) } }),
    ...(acceptPending &&
      undoneIf && { undoneIf: { ...undoneIf, url: provider.url + undoneIf.url } }),
  };
}

function withFixed(payload: Fields, fixed: Fields | undefined, what: string): Fields {
  for (const [field, value] of Object.entries(fixed ?? {})) {
    if (payload[field] !== undefined && payload[field] !== value)
      throw new UsageError(
        `${what} cannot change ${field}: the preset relies on ${JSON.stringify(value)}`,
      );
  }
  return { ...payload, ...fixed };
}

/** A later header replaces an earlier one, whatever their case. */
export function mergedHeaders(
  ...all: readonly (Readonly<Record<string, string>> | undefined)[]
): Readonly<Record<string, string>> {
  const entries = all.flatMap((headers) => Object.entries(headers ?? {}));
  return Object.fromEntries(entries.map(([name, value]) => [name.toLowerCase(), value]));
}
