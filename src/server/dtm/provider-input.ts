// Validates the options of a step with an idempotency key (docs/reference/extensions.md §15). Such a step calls
// a provider: an external API, such as a payment service, that has no branch barrier.

import { randomUUID } from 'node:crypto';
import {
  type Extensions,
  hasKeyPlaceholder,
  isJsonPointer,
  KEY_PLACEHOLDER,
  type ProviderCall,
  type StepOptions,
  unkeyedCall,
} from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { checkFollowedOutcome, compensationRulesOf, followOf } from './follow-input.ts';
import { checkBytes } from './input-limits.ts';
import {
  type JsonObject,
  objectOf,
  PROVIDER_FIELDS,
  readStringMap,
  wrongType,
} from './json-body.ts';
import { outcomeRuleOf, pointerOf } from './outcome-input.ts';
import {
  checkProviderUrl,
  checkRuleHasNoStatuses,
  durationOf,
  fieldRuleOf,
  siblingUrlOf,
} from './provider-checks.ts';
import {
  checkUnkeyedPivotRefusals,
  refusalsOf,
  responseListOf,
  unlistedErrorsOf,
} from './refusal-input.ts';
import { checkBranchHeaders } from './validation.ts';

const METHODS = ['POST', 'PUT', 'PATCH', 'DELETE'] as const;
/** Options that no node may ignore are members of `idempotency`, where an older node rejects what it does not know. */
const KEY_FIELDS = [
  'header',
  'lifetime_ms',
  'lookup',
  'in_body',
  'already_undone',
  'follow',
  'compensation',
];
const LOOKUP_FIELDS = ['url', 'settle_ms', 'found', 'not_found', 'result', 'outcome'];
const CALL_BYTES_MAX = 8 * 1024;
const PLACEHOLDER_BYTES = Buffer.from(`{${KEY_PLACEHOLDER}}`);
/** Only members that name a key count, so that no customer's free text can block a step. */
const PLACEHOLDER_AS_KEY =
  /(?:key|id|token|nonce|ref|reference|number|no)"\s*:\s*"[^"]*\{idempotency_key\}/i;
const HEADER_NAME = /^[A-Za-z][\w-]{0,63}$/;
const RESERVED_HEADER =
  /^(?:assent-.*|accept.*|content-.*|proxy-.*|authorization|connection|expect|host|keep-alive|te|trailer|transfer-encoding|upgrade|user-agent)$/i;

/** The random seed from which a transaction's idempotency keys are derived. */
export function newKeySeed(): string {
  return randomUUID();
}

interface RawProviderOptions {
  readonly idempotency: JsonObject;
  /** The object with the fields `method` and `encoding`, whose names begin with `prefix`. */
  readonly holder: JsonObject;
  readonly path: string;
  readonly prefix?: string;
}

/** Reads the options that actions and compensations share. @throws InvalidRequestError */
function providerCallOf({
  idempotency,
  holder,
  path,
  prefix = '',
}: RawProviderOptions): ProviderCall {
  const field = `${path}.idempotency`;
  const raw = objectOf(idempotency, field, KEY_FIELDS);
  const inBody = raw['in_body'] ?? undefined;
  if (inBody !== undefined && inBody !== true) throw wrongType(`${field}.in_body`, 'true', inBody);
  const header = raw['header'] ?? undefined;
  if (header !== undefined && !isKeyHeader(header))
    throw wrongType(`${field}.header`, 'the name of a header that has no other meaning', header);
  const oneOf = <Choice extends string>(
    name: string,
    choices: readonly Choice[],
  ): Choice | undefined => {
    const value = holder[prefix + name] ?? undefined;
    const known = choices.find((one) => one === value);
    if (known === value) return known;
    throw wrongType(`${path}.${prefix}${name}`, `one of ${choices.join(', ')}`, value);
  };
  return {
    header,
    lifetimeMs: durationOf(raw['lifetime_ms'], `${field}.lifetime_ms`),
    method: oneOf('method', METHODS),
    encoding: oneOf('encoding', ['json', 'form']) === 'form' ? 'form' : undefined,
    isKeyInBody: inBody,
  };
}

/** `url`: that of the action. @throws InvalidRequestError */
function providerActionOf(
  raw: RawProviderOptions,
  url: string,
  inputs: readonly string[] = [],
): ProviderCall {
  const { idempotency, holder, path } = raw;
  const lists = [
    ['refused_by', holder['refused_by'] ?? undefined],
    ['refused_by_5xx', ruleIn(raw, 'refused_by_5xx')],
  ] as const;
  const refusals = lists.flatMap(([name, list]) =>
    list === undefined ? [] : [refusalsOf(list, `${path}.${name}`)],
  );
  const lookup = idempotency['lookup'] ?? undefined;
  return {
    ...providerCallOf(raw),
    refusedBy: refusals.length === 0 ? undefined : refusals.flat(),
    unlistedErrors: unlistedErrorsOf(ruleIn(raw, 'unlisted_errors'), `${path}.unlisted_errors`),
    lookup: lookup === undefined ? undefined : lookupOf(lookup, url, `${path}.idempotency.lookup`),
    follow: followOf(idempotency, { url, name: 'action', inputs }, `${path}.idempotency`),
  };
}

/** @throws InvalidRequestError */
function providerCompensationOf(
  raw: RawProviderOptions,
  url: string,
  inputs: readonly string[],
): ProviderCall {
  const alreadyUndone = responseListOf(
    raw.idempotency,
    'already_undone',
    `${raw.path}.idempotency`,
  );
  const rules = compensationRulesOf(
    raw.idempotency,
    { url, name: 'compensation', inputs },
    `${raw.path}.idempotency`,
  );
  return {
    ...providerCallOf(raw),
    alreadyUndone,
    undoneIf: undoneIfOf(raw, url, inputs),
    ...rules,
  };
}

/** A saga's step has these rules as JSON text, which an older node ignores. */
function ruleIn({ holder, path, prefix = '' }: RawProviderOptions, name: string): unknown {
  const [value, field] = [holder[prefix + name] ?? undefined, `${path}.${prefix}${name}`];
  if (typeof value !== 'string') return value;
  checkBytes(field, Buffer.byteLength(value), CALL_BYTES_MAX);
  try {
    return JSON.parse(value);
  } catch {
    throw wrongType(field, 'an object, or its JSON text', value);
  }
}

function undoneIfOf(
  options: RawProviderOptions,
  compensationUrl: string,
  inputs: readonly string[],
): ProviderCall['undoneIf'] {
  const [raw, name] = [
    ruleIn(options, 'undone_if'),
    `${options.path}.${options.prefix ?? ''}undone_if`,
  ];
  if (raw === undefined) return undefined;
  const { url: given, ...rule } = objectOf(raw, name, ['url', 'field']);
  const url = siblingUrlOf(
    given,
    { url: compensationUrl, name: 'compensation', inputs },
    `${name}.url`,
  );
  const { field } = outcomeRuleOf(rule, name);
  if (field === undefined || field.failure !== undefined)
    throw new InvalidRequestError(`${name} needs a field, which can list only success and ongoing`);
  return { url, field };
}

function checkHasNoUndoRule({ idempotency, path }: RawProviderOptions): void {
  const name = ['already_undone', 'compensation'].find(
    (one) => (idempotency[one] ?? null) !== null,
  );
  if (name !== undefined)
    throw new InvalidRequestError(`${path}.idempotency.${name} is only for a compensation`);
}

/** Marks the call if one of the payloads has the key's placeholder. */
export function withKeyInBody(
  call: ProviderCall,
  ...payloads: readonly (Uint8Array | string | undefined)[]
): ProviderCall {
  if (call.deduplication !== undefined) return call;
  return payloads.some(hasKeyPlaceholder) ? { ...call, isKeyInBody: true } : call;
}

/** For the payload of a step without a key. Workers check their own calls. @throws InvalidRequestError */
export function checkNeedsNoKey(payload: Uint8Array, field: string): void {
  const bytes = Buffer.isBuffer(payload) ? payload : Buffer.from(payload);
  if (bytes.includes(PLACEHOLDER_BYTES) && PLACEHOLDER_AS_KEY.test(bytes.toString()))
    throw new InvalidRequestError(
      `${field} has {idempotency_key} as a key, but its step has no idempotency, so every call would send that same text`,
    );
}

function isKeyHeader(name: unknown): name is string {
  return typeof name === 'string' && HEADER_NAME.test(name) && !RESERVED_HEADER.test(name);
}

function lookupOf(raw: unknown, actionUrl: string, field: string): ProviderCall['lookup'] {
  const lookup = objectOf(raw, field, LOOKUP_FIELDS);
  const { settle_ms: settleMs, result = null } = lookup;
  const url = siblingUrlOf(
    lookup['url'],
    { url: actionUrl, name: 'action', inputs: [KEY_PLACEHOLDER] },
    `${field}.url`,
  );
  const rule = {
    found: responseListOf(lookup, 'found', field),
    notFound: responseListOf(lookup, 'not_found', field),
    result: result === null ? undefined : pointerOf(result, `${field}.result`),
    field: fieldRuleOf(lookup, field),
  };
  const hasRule = Object.values(rule).some((one) => one !== undefined);
  return { url, settleMs: durationOf(settleMs, `${field}.settle_ms`), ...(hasRule && { rule }) };
}

/** Form encoding and inputs both need a JSON object. @throws InvalidRequestError */
export function checkObjectPayload(json: string, field: string): void {
  try {
    if (json.trim() === '' || (json.trimStart().startsWith('{') && JSON.parse(json))) return;
  } catch {
    // Reported below.
  }
  throw new InvalidRequestError(`${field} must be a JSON object, to be a form or to take inputs`);
}

// ------------------------------------------------------------------------------------------------
// The steps of sagas and messages.

interface RawProviderStep {
  readonly action: string;
  readonly compensate: string;
  /** The step's fields, with objects and arrays parsed. */
  readonly fields: JsonObject;
  readonly options: StepOptions;
  readonly isSagaStep: boolean;
}

/** @throws InvalidRequestError */
export function providerOptionsOf(step: RawProviderStep, path: string): StepOptions {
  const { action, compensate, fields, options, isSagaStep } = step;
  const has = (name: string): boolean => fields[name] !== undefined;
  if (!has('idempotency')) {
    const misplaced = PROVIDER_FIELDS.find(has);
    if (misplaced === undefined) return {};
    const hint =
      misplaced === 'refused_by' ? '; any other lists its refusals in outcome.failure' : '';
    throw new InvalidRequestError(
      `${path}.${misplaced} is only for a step with idempotency${hint}`,
    );
  }
  const hasCompensation = isSagaStep && compensate !== '';
  const ineffectiveField = PROVIDER_FIELDS.filter(has).find((name) =>
    name.startsWith('refused_by') || name === 'unlisted_errors'
      ? !isSagaStep
      : name.startsWith('compensate_') && !hasCompensation,
  );
  if (ineffectiveField !== undefined) {
    const why = isSagaStep ? 'the step has no compensation' : 'a message cannot be rolled back';
    throw new InvalidRequestError(`${path}.${ineffectiveField} has no effect, because ${why}`);
  }
  const { outcome, compensateOutcome, inputs = {}, compensateInputs = {} } = options;
  checkRuleHasNoStatuses(outcome, `${path}.outcome`);
  checkRuleHasNoStatuses(compensateOutcome, `${path}.compensate_outcome`);
  checkProviderUrl(action, Object.keys(inputs), `${path}.action`);
  const idempotency = objectOf(fields['idempotency'], `${path}.idempotency`);
  const raw = { idempotency, holder: fields, path };
  const provider = bounded(providerActionOf(raw, action, Object.keys(inputs)), path);
  checkFollowedOutcome(provider, outcome?.field, `${path}.outcome`);
  if (!isSagaStep && provider.follow !== undefined)
    throw new InvalidRequestError(
      `${path}.idempotency.follow is not for a message, which cannot be refused`,
    );
  if (!hasCompensation) {
    checkHasNoUndoRule(raw);
    return { provider };
  }
  const inputNames = Object.keys({ ...inputs, ...compensateInputs });
  checkProviderUrl(compensate, inputNames, `${path}.compensate`);
  const compensateProvider = bounded(
    providerCompensationOf(
      {
        ...raw,
        holder: { compensate_encoding: fields['encoding'], ...fields },
        prefix: 'compensate_',
      },
      compensate,
      inputNames,
    ),
    path,
  );
  checkFollowedOutcome(compensateProvider, compensateOutcome?.field, `${path}.compensate_outcome`);
  const compensatePayload = fields['compensate_payload'];
  if (compensatePayload === undefined) return { provider, compensateProvider };
  if (typeof compensatePayload !== 'string')
    throw wrongType(`${path}.compensate_payload`, 'JSON text', compensatePayload);
  checkObjectPayload(compensatePayload, `${path}.compensate_payload`);
  return { provider, compensateProvider, compensatePayload };
}

/** Completes the steps' options with what their payloads show. @throws InvalidRequestError */
export function withPayloadsChecked(
  extensions: Extensions,
  payloads: readonly Uint8Array[],
): Extensions {
  if (extensions.steps === undefined) return extensions;
  checkFormPayloads(extensions.steps, payloads);
  const steps = extensions.steps.map((step, at) => {
    const { provider, compensateProvider: undo, compensatePayload } = step;
    if (provider === undefined) return step;
    const marked = (call: ProviderCall) => withKeyInBody(call, payloads[at], compensatePayload);
    return {
      ...step,
      provider: marked(provider),
      ...(undo && { compensateProvider: marked(undo) }),
    };
  });
  return { ...extensions, steps };
}

/** @throws InvalidRequestError */
export function checkPivotRules({ steps = [], outcome: inherited }: Extensions): void {
  for (const [at, { hasBarrier, provider, outcome = inherited }] of steps.entries())
    if (hasBarrier && provider === undefined)
      checkUnkeyedPivotRefusals(outcome?.failure ?? [], `steps[${at}].outcome.failure`);
}

function checkFormPayloads(steps: readonly StepOptions[], payloads: readonly Uint8Array[]): void {
  for (const [at, { provider, compensateProvider, compensatePayload }] of steps.entries()) {
    const isShared = compensatePayload === undefined && compensateProvider?.encoding === 'form';
    if (isShared || provider?.encoding === 'form')
      checkObjectPayload(new TextDecoder().decode(payloads[at]), `payloads[${at}]`);
  }
}

// ------------------------------------------------------------------------------------------------
// The steps of typed workflows.

/** @throws InvalidRequestError */
export function workflowActionOf(event: JsonObject, path: string, url: string): ProviderCall {
  const raw = {
    idempotency: objectOf(event['idempotency'], `${path}.idempotency`),
    holder: event,
    path,
  };
  if (url === '') return codeCallOf(raw);
  checkProviderUrl(url, [], `${path}.url`);
  checkHasNoUndoRule(raw);
  const own = { headers: headersOf(event, path), field: fieldRuleOf(event, path, true) };
  const call = { ...providerActionOf(raw, url), ...own };
  checkFollowedOutcome(call, call.field, `${path}.outcome`);
  return bounded(call, path);
}

/** @throws InvalidRequestError */
export function workflowCompensationOf(undo: JsonObject, path: string, url: string): ProviderCall {
  const raw = {
    idempotency: objectOf(undo['idempotency'], `${path}.idempotency`),
    holder: undo,
    path,
  };
  if (url === '') return codeCallOf(raw);
  const inputs = textsOf(undo, 'inputs', path);
  for (const [name, pointer] of inputs) {
    if (!isJsonPointer(pointer))
      throw wrongType(`${path}.inputs.${name}`, 'a JSON Pointer such as "/id"', pointer);
  }
  checkProviderUrl(url, [...inputs.keys()], `${path}.url`);
  const call = {
    ...providerCompensationOf(raw, url, [...inputs.keys()]),
    headers: headersOf(undo, path),
    field: fieldRuleOf(undo, path, true),
    inputs: inputs.size === 0 ? undefined : Object.fromEntries(inputs),
  };
  checkFollowedOutcome(call, call.field, `${path}.outcome`);
  return bounded(call, path);
}

/** A pivot without a key. The cluster stores its request, to repeat it. @throws InvalidRequestError */
export function unkeyedPivotOf(event: JsonObject, path: string, url: string): ProviderCall {
  const hasBarrier = event['barrier'] === true;
  const call = unkeyedCall(hasBarrier);
  if (url === '') return { ...call, isCode: true };
  const { method } = providerCallOf({ idempotency: {}, holder: event, path });
  const refusedBy: unknown = event['refused_by'] ?? [];
  const isStatus = (one: unknown): one is number =>
    typeof one === 'number' && one >= 400 && one < 600;
  if (!Array.isArray(refusedBy) || !refusedBy.every(isStatus))
    throw wrongType(`${path}.refused_by`, 'a list of statuses from 400 to 599', refusedBy);
  if (hasBarrier) checkUnkeyedPivotRefusals(refusedBy, `${path}.refused_by`);
  return bounded({ ...call, method, refusedBy, headers: headersOf(event, path) }, path);
}

/** For a step without a URL, which the worker runs as its own code. */
function codeCallOf({ idempotency, path }: RawProviderOptions): ProviderCall {
  const field = `${path}.idempotency`;
  const { lifetime_ms: lifetimeMs } = objectOf(idempotency, field, ['lifetime_ms']);
  return { isCode: true, lifetimeMs: durationOf(lifetimeMs, `${field}.lifetime_ms`) };
}

function textsOf(holder: JsonObject, name: string, path: string): ReadonlyMap<string, string> {
  const field = `${path}.${name}`;
  return readStringMap(new Map([[field, holder[name] ?? undefined]]), field);
}

function headersOf(holder: JsonObject, path: string): ProviderCall['headers'] {
  const raw = textsOf(holder, 'headers', path);
  return raw.size === 0 ? undefined : checkBranchHeaders(raw, 'http', `${path}.headers`);
}

/**
 * Bounds the size of a call's options, because they are part of its stored state, which every
 * attempt rewrites.
 */
function bounded(call: ProviderCall, path: string): ProviderCall {
  const bytes = Buffer.byteLength(JSON.stringify(call));
  checkBytes(`the headers, inputs, rules and lookup of ${path}`, bytes, CALL_BYTES_MAX);
  return call;
}
