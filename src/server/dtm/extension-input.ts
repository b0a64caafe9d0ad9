// Validates Assent's extensions to dtm's protocol, such as names, labels and step options
// (docs/reference/extensions.md §13). They come in fields of the request, or in one entry of `branch_headers`
// for clients that cannot add fields.

import type { JsonLimits } from '../../engine/transaction/index.ts';
import {
  CONCURRENCY_KEY_LENGTH_MAX,
  type Extensions,
  extensionsText,
  headerOptionsOf,
  NAME_LENGTH_MAX,
  type Protocol,
  type StepOptions,
  type StepValues,
  type TransactionType,
  WITHOUT_RECEIPTS_CHARS_MAX,
  WITHOUT_RECEIPTS_MAX,
} from '../../engine/transaction/index.ts';
import { isUrlPrefix, URL_PREFIX_RULE } from '../../shared/responses/receipts.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { checkBytes } from './input-limits.ts';
import {
  type JsonObject,
  objectOf,
  parseJson,
  type RawStep,
  readStringMap,
  STEP_FIELDS,
  wrongType,
} from './json-body.ts';
import { outcomeRuleOf } from './outcome-input.ts';
import { newKeySeed, providerOptionsOf } from './provider-input.ts';
import { checkBranchHeaders, checkShownText, printable } from './validation.ts';

const OPTIONS_HEADER = 'Assent-Options';
const OPTION_FIELDS = [
  'name',
  'labels',
  'outcome',
  'steps',
  'gid_retention_ms',
  'gid_retention_ms_min',
  'concurrency_key',
  'on_conflict',
  'on_timeout',
  'require_receipt',
  'defaults',
  'without_receipts',
  'remember_rollback',
  'positional_gid',
];

const EXTENSIONS_BYTES_MAX = 128 * 1024;
const STEP_NAME_LENGTH_MAX = 100;
const GID_RETENTION_MS_MAX = 3_650 * 86_400_000;
const LABELS_MAX = 16;
const LABEL_KEY = /^[A-Za-z0-9][\w./-]{0,62}$/;
const LABEL_VALUE_LENGTH_MAX = 128;
const REFERENCE_LENGTH_MAX = 256;
const NO_TEXTS: ReadonlyMap<string, string> = new Map();

/** The parts of a request that can have extensions. */
interface RawTransaction {
  readonly extensions?: JsonObject | undefined;
  readonly steps: readonly RawStep[];
  readonly options: { readonly branchHeaders: ReadonlyMap<string, string> };
}

/** The request or its header. `prefix` says which in an error message. */
interface OptionSource {
  readonly options: JsonObject;
  readonly prefix: string;
}

interface ValidationContext {
  readonly type: TransactionType;
  readonly protocol: Protocol;
  readonly limits: JsonLimits;
}

export function isOptionsHeader(name: string): boolean {
  return name.length === OPTIONS_HEADER.length && /^assent-options$/i.test(name);
}

/** Undefined: the transaction has no extensions. @throws InvalidRequestError */
export function extensionsOf(
  raw: RawTransaction,
  type: TransactionType,
  protocol: Protocol,
  limits: JsonLimits,
): Extensions | undefined {
  const header = optionsHeaderIn(raw.options.branchHeaders);
  const hasFields = raw.extensions !== undefined || raw.steps.some(hasOptions);
  if (header === undefined && !hasFields) return undefined;
  const context = { type, protocol, limits };
  const inHeader = objectIn(header, OPTIONS_HEADER, limits, OPTION_FIELDS) ?? {};
  const field = (name: string): unknown => raw.extensions?.[name] ?? inHeader[name] ?? undefined;
  const outcome = objectIn(field('outcome'), 'outcome', limits);
  if (outcome !== undefined && type === 'workflow') {
    throw new InvalidRequestError('outcome is not for a workflow, whose client calls the steps');
  }
  const steps = stepsOf(raw, inHeader['steps'] ?? [], context);
  // For these options the header wins.
  const sourceOf = (name: string): OptionSource =>
    inHeader[name] === undefined && raw.extensions?.[name] !== undefined
      ? { options: { ...raw.extensions, ...inHeader }, prefix: '' }
      : { options: inHeader, prefix: `${OPTIONS_HEADER}.` };
  const isAllOrNothing =
    type === 'workflow' ? flagOf(raw.extensions?.['all_or_nothing'], 'all_or_nothing') : undefined;
  const extensions = withoutUndefined<Extensions>({
    name: nameOf(field('name'), 'name', NAME_LENGTH_MAX),
    labels: labelsOf(textsIn(field('labels'), 'labels', limits)),
    outcome: outcome && outcomeRuleOf(outcome, 'outcome'),
    steps,
    keySeed: steps?.some(({ provider }) => provider !== undefined) ? newKeySeed() : undefined,
    continuation: undefined,
    progress: undefined,
    start: undefined,
    restartOf: undefined,
    hasStepRules: undefined,
    isRemote: undefined,
    remoteRows: undefined,
    gidRetentionMs: gidRetentionOf(sourceOf('gid_retention_ms'), 'gid_retention_ms'),
    gidRetentionMsMin: gidRetentionOf(sourceOf('gid_retention_ms_min'), 'gid_retention_ms_min'),
    ...concurrencyOf(sourceOf('concurrency_key')),
    isAllOrNothing: hasTryCancelTimeout(inHeader['on_timeout'], type) ?? isAllOrNothing,
    requiresReceipt: requiresReceipt(inHeader['require_receipt'], type),
    defaults: defaultsIn(inHeader['defaults']),
    withoutReceipts: withoutReceiptsIn(inHeader['without_receipts'], type),
    remembersRollback: flagOf(inHeader['remember_rollback'], `${OPTIONS_HEADER}.remember_rollback`),
    positionalGid: nameOf(
      inHeader['positional_gid'],
      `${OPTIONS_HEADER}.positional_gid`,
      NAME_LENGTH_MAX,
    ),
  });
  if (Object.keys(extensions).length === 0) return undefined;
  const bytes = Buffer.byteLength(extensionsText(extensions));
  checkBytes('the names, labels and options of steps together', bytes, EXTENSIONS_BYTES_MAX);
  return extensions;
}

function hasOptions({ options }: RawStep): boolean {
  return options !== undefined;
}

function optionsHeaderIn(headers: ReadonlyMap<string, string>): string | undefined {
  if (headers.size === 0) return undefined;
  const found = [...headers].filter(([name]) => isOptionsHeader(name));
  if (found.length <= 1) return found[0]?.[1];
  throw new InvalidRequestError(`branch_headers must have ${OPTIONS_HEADER} only once`);
}

function withoutUndefined<T extends object>(
  fields: { readonly [K in keyof T]-?: T[K] | undefined },
): T {
  const defined: Partial<T> = {};
  for (const name in fields) if (fields[name] !== undefined) defined[name] = fields[name];
  return defined as T;
}

/** An object may come as JSON text, because dtm's clients keep only strings in a step. */
function objectIn(
  value: unknown,
  field: string,
  limits: JsonLimits,
  known?: readonly string[],
): JsonObject | undefined {
  const parsed =
    typeof value === 'string' && value !== '' ? parseJson(value, limits, field) : value;
  return parsed === undefined || parsed === null || parsed === ''
    ? undefined
    : objectOf(parsed, field, known);
}

function textsIn(value: unknown, field: string, limits: JsonLimits): ReadonlyMap<string, string> {
  if (value === undefined) return NO_TEXTS;
  return readStringMap(new Map([[field, objectIn(value, field, limits)]]), field);
}

function nameOf(value: unknown, field: string, lengthMax: number): string | undefined {
  if (value === undefined || value === '') return undefined;
  if (typeof value !== 'string') throw wrongType(field, 'a string', value);
  return checkShownText(value, field, lengthMax);
}

function gidRetentionOf({ options, prefix }: OptionSource, field: string): number | undefined {
  const value = options[field] ?? undefined;
  if (value === undefined) return undefined;
  const isInteger = typeof value === 'number' && Number.isInteger(value);
  if (isInteger && value > 0 && value <= GID_RETENTION_MS_MAX) return value;
  const expected = `an integer from 1 to ${GID_RETENTION_MS_MAX}`;
  throw wrongType(prefix + field, expected, value);
}

function hasTryCancelTimeout(value: unknown, type: TransactionType): true | undefined {
  const field = `${OPTIONS_HEADER}.on_timeout`;
  if (value === undefined) return undefined;
  if (type !== 'workflow') throw new InvalidRequestError(`${field} is only for a workflow`);
  if (value !== 'cancel' && value !== 'try_cancel')
    throw wrongType(field, '"cancel" or "try_cancel"', value);
  return value === 'try_cancel' || undefined;
}

function requiresReceipt(value: unknown, type: TransactionType): true | undefined {
  const field = `${OPTIONS_HEADER}.require_receipt`;
  const isRequired = flagOf(value, field);
  if (isRequired && type === 'workflow')
    throw new InvalidRequestError(`${field} is not for a workflow, whose client calls the steps`);
  return isRequired;
}

function defaultsIn(value: unknown): Extensions['defaults'] {
  if (value === undefined || value === '1.0') return value;
  throw wrongType(`${OPTIONS_HEADER}.defaults`, '"1.0"', value);
}

function withoutReceiptsIn(value: unknown, type: TransactionType): Extensions['withoutReceipts'] {
  const field = `${OPTIONS_HEADER}.without_receipts`;
  if (value === undefined) return undefined;
  if (type === 'workflow')
    throw new InvalidRequestError(`${field} is not for a workflow, whose client calls the steps`);
  const expected = `an array of at most ${WITHOUT_RECEIPTS_MAX} URL prefixes, ${URL_PREFIX_RULE}`;
  if (!Array.isArray(value) || value.length > WITHOUT_RECEIPTS_MAX || !value.every(isUrlPrefix))
    throw wrongType(field, expected, value);
  const prefixes = value.map((one) => checkShownText(one, field, WITHOUT_RECEIPTS_CHARS_MAX));
  return prefixes.length === 0 ? undefined : prefixes;
}

function concurrencyOf({ options, prefix }: OptionSource): {
  readonly concurrencyKey: string | undefined;
  readonly isRefusedIfHeld: true | undefined;
} {
  const { concurrency_key: key, on_conflict: onConflict = 'queue' } = options;
  const field = `${prefix}concurrency_key`;
  if (onConflict !== 'queue' && onConflict !== 'refuse')
    throw wrongType(`${prefix}on_conflict`, '"queue" or "refuse"', onConflict);
  if (key === undefined && options['on_conflict'] === undefined)
    return { concurrencyKey: undefined, isRefusedIfHeld: undefined };
  // An empty or null key is usually a missing id, and must not turn the isolation off.
  if (typeof key !== 'string' || key === '') throw wrongType(field, 'a non-empty string', key);
  return {
    concurrencyKey: checkShownText(key, field, CONCURRENCY_KEY_LENGTH_MAX),
    isRefusedIfHeld: onConflict === 'refuse' || undefined,
  };
}

/** @throws InvalidRequestError */
export function labelsOf(labels: ReadonlyMap<string, string>): Extensions['labels'] {
  if (labels.size > LABELS_MAX) {
    throw new InvalidRequestError(`labels must be at most ${LABELS_MAX}, got ${labels.size}`);
  }
  for (const [key, value] of labels) {
    if (!LABEL_KEY.test(key)) {
      throw new InvalidRequestError(
        `labels: a key must be 1 to 63 letters, digits and _ . / -, and begin with a letter or digit, got ${printable(key)}`,
      );
    }
    checkShownText(value, `labels.${key}`, LABEL_VALUE_LENGTH_MAX);
    // Filters list labels with commas between them.
    if (value.includes(',') || value !== value.trim()) {
      throw new InvalidRequestError(
        `labels.${key} must have no comma, and no blanks at its ends, got ${printable(value)}`,
      );
    }
  }
  return labels.size === 0 ? undefined : Object.fromEntries(labels);
}

function stepsOf(
  { steps }: RawTransaction,
  inHeader: unknown,
  context: ValidationContext,
): Extensions['steps'] {
  const field = `${OPTIONS_HEADER}.steps`;
  if (!Array.isArray(inHeader)) throw wrongType(field, 'an array', inHeader);
  if (inHeader.length === 0 && !steps.some(hasOptions)) return undefined;
  const hasSteps = context.type === 'saga' || context.type === 'msg';
  // Allow entries without steps: after a prepare, some clients submit the headers again, but not
  // the steps.
  if (inHeader.length > steps.length && (steps.length > 0 || !hasSteps)) {
    throw new InvalidRequestError(
      `${field} must have at most one entry per step (${steps.length}), got ${inHeader.length}`,
    );
  }
  const all = steps.map(({ options, ...urls }, at) => {
    const more = objectIn(inHeader[at], `${field}[${at}]`, context.limits, STEP_FIELDS);
    const [raw, path] = [mergedOptions(more, options), `steps[${at}]`];
    const stepOptions = stepOf(raw, path, context);
    const fields = withProviderFieldsParsed(raw, path, context.limits);
    const step = { ...urls, fields, options: stepOptions, isSagaStep: context.type === 'saga' };
    return { ...stepOptions, ...providerOptionsOf(step, path) };
  });
  if (all.every((step) => Object.keys(step).length === 0)) return undefined;
  if (hasSteps) return all;
  throw new InvalidRequestError(
    `steps have no effect in a ${context.type}, nor have their options`,
  );
}

/** Without `idempotency`, a step's `method` and `encoding` are ignored, as in dtm. */
function mergedOptions(inHeader: JsonObject | undefined, inStep: JsonObject = {}): JsonObject {
  const all = { ...inHeader, ...inStep };
  if ((all['idempotency'] ?? undefined) !== undefined) return all;
  return { ...all, method: inHeader?.['method'], encoding: inHeader?.['encoding'] };
}

/**
 * Parses `idempotency` and `refused_by`, which may come as JSON text (see `objectIn`).
 * `idempotency` may also be the string `key`.
 */
function withProviderFieldsParsed(raw: JsonObject, step: string, limits: JsonLimits): JsonObject {
  const { idempotency, refused_by: statuses } = raw;
  const isPlainString = typeof idempotency === 'string' && !idempotency.includes('{');
  if (isPlainString && idempotency !== 'key')
    throw wrongType(`${step}.idempotency`, '"key" or an object', idempotency);
  return withoutUndefined<JsonObject>({
    ...raw,
    idempotency: idempotency === 'key' ? {} : objectIn(idempotency, `${step}.idempotency`, limits),
    refused_by:
      typeof statuses === 'string' ? parseJson(statuses, limits, `${step}.refused_by`) : statuses,
  });
}

function stepOf(
  raw: JsonObject,
  step: string,
  { type, protocol, limits }: ValidationContext,
): StepOptions {
  const rule = (name: string) => {
    const object = objectIn(raw[name], `${step}.${name}`, limits);
    return (
      object &&
      outcomeRuleOf(object, `${step}.${name}`, (raw['idempotency'] ?? undefined) !== undefined)
    );
  };
  const texts = (name: string) => textsIn(raw[name], `${step}.${name}`, limits);
  const options = withoutUndefined<
    Omit<StepOptions, 'provider' | 'compensateProvider' | 'compensatePayload'>
  >({
    name: nameOf(raw['name'] ?? undefined, `${step}.name`, STEP_NAME_LENGTH_MAX),
    headers: headersOf(texts('headers'), `${step}.headers`, protocol),
    outcome: rule('outcome'),
    compensateOutcome: rule('compensate_outcome'),
    inputs: inputsOf(texts('inputs'), `${step}.inputs`),
    compensateInputs: inputsOf(texts('compensate_inputs'), `${step}.compensate_inputs`),
    isPivot: flagOf(raw['pivot'], `${step}.pivot`),
    hasBarrier: raw['pivot'] === true ? flagOf(raw['barrier'], `${step}.barrier`) : undefined,
    isReadOnly: flagOf(raw['read_only'], `${step}.read_only`),
    requiresReceipt:
      raw['require_receipt'] !== false && flagOf(raw['require_receipt'], `${step}.require_receipt`),
  });
  if (options.requiresReceipt === true && (raw['idempotency'] ?? undefined) !== undefined)
    throw new InvalidRequestError(`${step}.require_receipt is not for a step with idempotency`);
  if (options.isPivot && (type !== 'saga' || options.isReadOnly))
    throw new InvalidRequestError(
      `${step}.pivot is only for a step of a saga that is not read-only`,
    );
  const { inputs, compensateInputs, compensateOutcome } = options;
  if (type === 'saga' || (inputs ?? compensateInputs ?? compensateOutcome) === undefined)
    return options;
  throw new InvalidRequestError(
    `${step}: inputs, compensate_inputs and compensate_outcome are only for a saga`,
  );
}

/** Takes no text, which dtm would ignore. dtm rejects a boolean. */
function flagOf(value: unknown, field: string): true | undefined {
  if (value === true) return true;
  if ((value ?? false) === false) return undefined;
  throw wrongType(
    field,
    `true or false, not text. If steps can only hold text, use ${OPTIONS_HEADER}`,
    value,
  );
}

function headersOf(
  raw: ReadonlyMap<string, string>,
  field: string,
  protocol: Protocol,
): StepOptions['headers'] {
  if (raw.size === 0) return undefined;
  const headers = checkBranchHeaders(raw, protocol, field);
  if (headerOptionsOf(headers).isUsed !== true && !Object.keys(headers).some(isOptionsHeader))
    return headers;
  throw new InvalidRequestError(`${field} must not have options of Assent; use branch_headers`);
}

/** Checks only the texts. The saga pattern checks what the inputs refer to. */
function inputsOf(inputs: ReadonlyMap<string, string>, field: string): StepValues | undefined {
  for (const [name, reference] of inputs) {
    checkShownText(name, `a key of ${field}`, NAME_LENGTH_MAX);
    checkShownText(reference, `${field}.${name}`, REFERENCE_LENGTH_MAX);
  }
  return inputs.size === 0 ? undefined : Object.fromEntries(inputs);
}
