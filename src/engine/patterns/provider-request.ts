// Builds the HTTP request of a branch row (docs/reference/glossary.md) that calls a provider, such as a
// payment API, with an idempotency key. It uses only committed state, so every call with one key
// has the same bytes (keyed-steps.ts IK5). The cluster sends it, or hands it to the workflow's
// worker to send.
//
// An input is a value that a call takes from an earlier response, for its URL or its body. A
// refusal is a response that fails the step for good.

import { redactionProblem } from '../../shared/responses/redaction-mark.ts';
import {
  actionRowOf,
  type BodyRefusal,
  type BranchResult,
  FORM_TYPE,
  formOf,
  type HttpMethod,
  isReadableJson,
  jsonValueAt,
  KEY_HEADER,
  KEY_PLACEHOLDER,
  keyStateOf,
  keyTextOf,
  type Lookup,
  type LookupRule,
  lastAttempt,
  type OutcomeRule,
  PLACEHOLDERS,
  type ProviderCall,
  parseKeepingDigits,
  payloadBytes,
  percentEncoded,
  placeholdersIn,
  type StepValues,
  sentHeadersOf,
  splitStepPayload,
  stepOptionsOf,
  type Transaction,
  withKeyFilledIn,
} from '../transaction/index.ts';
import { isResolving } from './keyed-steps.ts';
import { inputValuesOf, valuesAt, valuesIn, withFields } from './saga-results.ts';

type Headers = Readonly<Record<string, string>>;

export interface ProviderRequest {
  readonly url: string;
  readonly method: HttpMethod;
  readonly headers: Headers;
  readonly body: Uint8Array;
  readonly outcomeRule: OutcomeRule;
}

const NO_BODY = new Uint8Array();
/**
 * On a retry, these statuses can also mean that the idempotency key is known or in use, that the
 * first call has changed the resource, or that a gateway blocks retries or has lost its route.
 */
const AMBIGUOUS_ON_RETRY: readonly number[] = [400, 403, 404, 405, 410, 412, 421, 422];
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Whether the row's next call is its lookup: a GET, during a rollback, that asks the provider
 * whether the action took effect, or whether that effect is gone.
 */
export function isLookup(transaction: Transaction, row: number): boolean {
  const lookup = transaction.state.branches[row]?.key?.call.lookup;
  if (lookup !== undefined) return isResolving(transaction, row);
  return dueUndoneIf(transaction, row) !== undefined;
}

/**
 * A compensation's `undoneIf`, if that is its next call: after the provider has rejected the
 * compensation, and for as long as the action is pending. After any other response to it, the
 * compensation is sent again.
 */
function dueUndoneIf(transaction: Transaction, row: number): ProviderCall['undoneIf'] {
  const progress = transaction.state.branches[row];
  if (progress?.key?.call.undoneIf === undefined) return undefined;
  const { url, field } = progress.key.call.undoneIf;
  const { outcome, error } = lastAttempt(progress) ?? {};
  const isRejected = error?.delivery === 'sent' && error.kind.startsWith('http_4');
  if (keyStateOf(progress.key).kind !== 'sent' || !(isRejected || outcome === 'ongoing'))
    return undefined;
  // An operator may have moved the compensation, or supplied an input that is not recorded.
  if (originOf(url) !== originOf(transaction.definition.branches[row]?.url ?? '')) return undefined;
  const values = valuesOf(transaction, row, progress.key.call);
  if (placeholdersIn(url).some((name) => idIn(values.get(name)) === undefined)) return undefined;
  return {
    url: url.replace(PLACEHOLDERS, (_, name: string) => idIn(values.get(name)) ?? ''),
    field,
  };
}

function originOf(url: string): string | undefined {
  return /^https?:\/\/[^/?#]*/.exec(url.toLowerCase())?.[0];
}

/** @throws if an input is not recorded, or is not valid in a URL. */
export function providerRequestOf(
  transaction: Transaction,
  row: number,
  call: ProviderCall,
  isFirst = false,
): ProviderRequest {
  const { definition } = transaction;
  const { op, url = '' } = definition.branches[row] ?? {};
  const key = keyTextOf(transaction, row);
  const shared = mergeHeaders(sentHeadersOf(definition, row), call.headers ?? {});
  const step = stepOptionsOf(definition, row);
  const field = call.field ?? (op === 'action' ? step?.outcome : step?.compensateOutcome)?.field;
  const rule = { isOfProvider: true, ignoresWords: true, ...(field && { field }) } as const;
  if (call.lookup !== undefined && isLookup(transaction, row)) {
    return {
      url: call.lookup.url.replaceAll(`{${KEY_PLACEHOLDER}}`, key),
      method: 'GET',
      headers: shared,
      body: NO_BODY,
      outcomeRule: { ...rule, lookup: lookupRuleOf(call.lookup, field) },
    };
  }
  const undoneIf = dueUndoneIf(transaction, row);
  if (undoneIf !== undefined) {
    const outcomeRule = { ...rule, lookup: { notFound: [], field: undoneIf.field } };
    return { url: undoneIf.url, method: 'GET', headers: shared, body: NO_BODY, outcomeRule };
  }
  const values = valuesOf(transaction, row, call);
  const inUrl = new Set(
    (call.urlInputs ?? placeholdersIn(originalUrlOf(transaction, row))).concat(placeholdersIn(url)),
  );
  const inBody = [...values].filter(([name]) => !inUrl.has(name));
  const missingIn = (part: 'payload' | 'URL') => (name: string) =>
    new Error(missingInputText(transaction, row, name, part));
  const json = withFields(bodyOf(transaction, row, call), new Map(inBody), missingIn('payload'));
  const isForm = call.encoding === 'form';
  const own = { [call.header ?? KEY_HEADER]: key, ...(isForm && { 'Content-Type': FORM_TYPE }) };
  return {
    url: withPlaceholdersFilled(url, values, missingIn('URL')),
    method: call.method ?? 'POST',
    headers: mergeHeaders(shared, own),
    body: isForm ? encoder.encode(formOf(decoder.decode(json).trim() || '{}')) : json,
    outcomeRule: { ...rule, ...ruleOf(call, isFirst) },
  };
}

/** @throws if the row is a workflow's compensation that lacks an input. */
export function checkInputs(transaction: Transaction, row: number): void {
  const call = transaction.state.branches[row]?.key?.call;
  if (call?.inputs !== undefined) providerRequestOf(transaction, row, call);
}

/**
 * The responses that count as a refusal (keyed-steps.ts IK6). `isFirst`: no earlier call with this
 * idempotency key can have been sent.
 */
export function refusalsOf(
  { refusedBy = [] }: ProviderCall,
  isFirst: boolean,
): readonly (number | BodyRefusal)[] {
  return refusedBy.flatMap<number | BodyRefusal>((one) => {
    if (typeof one !== 'number') return 'path' in one ? one : one.status;
    return isFirst || !AMBIGUOUS_ON_RETRY.includes(one) ? one : [];
  });
}

/** The statuses of `refusedBy` that count only on a first attempt (keyed-steps.ts IK6). */
export function firstOnlyRefusalsOf({ refusedBy = [] }: ProviderCall): readonly number[] {
  return AMBIGUOUS_ON_RETRY.filter((status) => refusedBy.includes(status));
}

/**
 * Whether a refusal that an earlier leader got for a first call may really be the response to a
 * retry, because that call may have arrived after its successor's (keyed-steps.ts IK6).
 */
export function mayBeResponseToRetry(
  { state }: Transaction,
  result: BranchResult,
  term: number,
): boolean {
  const key = state.branches[result.row]?.key;
  if (key === undefined || result.outcome !== 'failure' || result.term === term) return false;
  return firstOnlyRefusalsOf(key.call).length > 0 || key.call.unlistedErrors !== undefined;
}

function lookupRuleOf({ rule }: Lookup, actionField: OutcomeRule['field']): LookupRule {
  return { ...rule, field: rule?.field ?? actionField };
}

function ruleOf(call: ProviderCall, isFirst: boolean): OutcomeRule {
  const refusedBy = refusalsOf(call, isFirst);
  return {
    failure: refusedBy.filter((one) => typeof one === 'number'),
    bodyRefusals: refusedBy.filter((one) => typeof one !== 'number'),
    firstOnly: isFirst ? [] : firstOnlyRefusalsOf(call),
    unlistedErrors: isFirst ? call.unlistedErrors : undefined,
    alreadyUndone: call.alreadyUndone,
  };
}

/**
 * The values that later calls need from the row's response, or a string that says what is wrong
 * with it. Extends `valuesIn` to workflow steps, whose compensation lists its own inputs.
 */
export function valuesNeededOf(
  transaction: Transaction,
  row: number,
  response: string,
): StepValues | string | undefined {
  const { definition, state } = transaction;
  if (definition.kind !== 'typedWorkflow') return valuesIn(definition, row, response);
  const { op, branchId } = definition.branches[row] ?? {};
  if (op !== 'action') return undefined;
  const undo = definition.branches.findIndex(
    (one) => one.op === 'compensate' && one.branchId === branchId,
  );
  return valuesAt(Object.values(state.branches[undo]?.key?.call.inputs ?? {}), response);
}

/**
 * The URL as submitted. An operator may since have replaced a placeholder, and its input must not
 * then move to the body.
 */
function originalUrlOf({ definition }: Transaction, row: number): string {
  const { op, branchId = '' } = definition.branches[row] ?? {};
  const step = definition.steps[Number.parseInt(branchId, 10) - 1];
  return (op === 'action' ? step?.action : step?.compensate) ?? '';
}

/** The key is filled in before the inputs, whose values are only data. */
function bodyOf(transaction: Transaction, row: number, call: ProviderCall): Uint8Array {
  const payload = payloadOf(transaction, row);
  return call.isKeyInBody ? withKeyFilledIn(payload, keyTextOf(transaction, row)) : payload;
}

function payloadOf(transaction: Transaction, row: number): Uint8Array {
  const { definition } = transaction;
  const { op, payload: at = -1 } = definition.branches[row] ?? {};
  const stored = payloadBytes(definition.payloads[at] ?? NO_BODY);
  if (definition.kind === 'typedWorkflow')
    return op === 'action' ? encoder.encode(splitStepPayload(decoder.decode(stored)).body) : stored;
  const own = op === 'compensate' ? stepOptionsOf(definition, row)?.compensatePayload : undefined;
  // A saga's compensation shares the payload of its action (the next row), even after an operator
  // edits that. It points to another payload only once an operator has edited the compensation.
  const isCorrected = at !== definition.branches[row + 1]?.payload;
  return own === undefined || isCorrected ? stored : encoder.encode(own);
}

/** Each input's value as JSON text, by name. A value that is not recorded is undefined. */
function valuesOf(
  transaction: Transaction,
  row: number,
  { inputs = {} }: ProviderCall,
): ReadonlyMap<string, string | undefined> {
  if (transaction.definition.kind !== 'typedWorkflow') return inputValuesOf(transaction, row);
  const named = Object.entries(inputs);
  if (named.length === 0) return new Map();
  const action = transaction.state.branches[actionRowOf(transaction, row)];
  const recorded = action && lastAttempt(action)?.values;
  const response = stepResultOf(transaction, row);
  const valueAt = (pointer: string): string | undefined => {
    const value = isReadableJson(response) ? jsonValueAt(response, pointer) : undefined;
    const isUsable = value !== 'null' && redactionProblem(value ?? '') === undefined;
    return recorded?.[pointer] ?? (isUsable ? value : undefined);
  };
  return new Map(named.map(([field, pointer]) => [field, valueAt(pointer)]));
}

/** What a worker or an operator has recorded as the response of the row's step. */
function stepResultOf({ definition: { branches, payloads } }: Transaction, row: number): string {
  const name = branches[row]?.branchId;
  const result = branches.find(({ op, branchId }) => op === 'result' && branchId === name);
  return decoder.decode(payloadBytes(payloads[result?.payload ?? -1] ?? NO_BODY));
}

/**
 * Explains a missing input. A worker records a success without checking the response for inputs, so
 * a wrong JSON Pointer is first noticed here.
 */
function missingInputText(
  transaction: Transaction,
  row: number,
  name: string,
  part: 'payload' | 'URL',
): string {
  const { definition, state } = transaction;
  const call = state.branches[row]?.key?.call ?? {};
  const pointer = call.inputs?.[name];
  if (pointer === undefined)
    return `the input ${name} is not on record${part === 'URL' ? ' as an id' : ''}; correct the ${part} of its step`;
  const isRecorded = valuesOf(transaction, row, call).get(name) !== undefined;
  const found = isRecorded ? undefined : valuesAt([pointer], stepResultOf(transaction, row));
  const reason = typeof found === 'string' ? found : `${pointer} is no id`;
  return `the compensation of step ${definition.branches[row]?.branchId} lacks its input ${name} from the step's response: ${reason}. Put it into the ${part} with "assent txn edit"`;
}

function withPlaceholdersFilled(
  url: string,
  values: ReadonlyMap<string, string | undefined>,
  missing: (name: string) => Error,
): string {
  return url.replace(PLACEHOLDERS, (_, name: string) => {
    const id = idIn(values.get(name));
    if (id === undefined) throw missing(name);
    return id;
  });
}

/** An input as part of a URL. */
function idIn(json = 'null'): string | undefined {
  const value = parseKeepingDigits(json);
  // Reject '', '.' and '..': URL parsers resolve dot segments even when they are escaped.
  return typeof value === 'string' && !/^\.{0,2}$/.test(value) ? percentEncoded(value) : undefined;
}

export function mergeHeaders(headers: Headers, own: Headers): Headers {
  const replaced = new Set(Object.keys(own).map((name) => name.toLowerCase()));
  const kept = Object.entries(headers).filter(([name]) => !replaced.has(name.toLowerCase()));
  return Object.fromEntries([...kept, ...Object.entries(own)]);
}
