// Validates arguments at the call site, for untyped callers and before anything is sent. Every
// message names the option, what is allowed, and the value.

import { UsageError } from './errors.ts';
import { isDate, isJsonObject, type JsonObject } from './realms.ts';

const SHOWN_CHARS_MAX = 80;

function formatValue(value: unknown): string {
  if (typeof value === 'function') return 'a function';
  if (typeof value === 'symbol' || typeof value === 'bigint' || typeof value === 'number') {
    return String(value);
  }
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch {
    // The value is circular, so show only its type.
  }
  text ??= value === undefined ? 'undefined' : typeof value;
  return text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}…` : text;
}

export function invalidOption(option: string, allowed: string, value: unknown): UsageError {
  return new UsageError(`${option} must be ${allowed}, got ${formatValue(value)}`);
}

export function checkString(value: unknown, option: string, allowed = 'text'): void {
  if (typeof value !== 'string') throw invalidOption(option, allowed, value);
}

/**
 * Rejects a missing URL. A branch with an empty URL succeeds without a call, so the caller must
 * pass `''` explicitly.
 */
export function checkUrl(
  value: unknown,
  option: string,
  allowed = "a URL, or '' for nothing to call",
): void {
  checkString(value, option, allowed);
  if (/^https?:/.test(value as string) && !URL.canParse(value as string)) {
    throw invalidOption(option, allowed, value);
  }
}

/**
 * Requires an HTTP URL for an HTTP branch. The coordinator would reject any other too, but only the
 * client can name the option to set.
 */
export function checkHttpBranchUrl(
  url: string,
  option: string,
  protocol: string | undefined,
): void {
  if (url === '' || protocol !== 'http' || /^https?:\/\//.test(url)) return;
  throw invalidOption(
    option,
    "an HTTP URL, unless the transaction has branchProtocol: 'grpc'",
    url,
  );
}

/** All field names of T, checked for exhaustiveness by the compiler. */
export type FieldsOf<T> = Readonly<Record<keyof T, true>>;

/**
 * Rejects unknown fields: a step with `compensation` instead of `compensate` would never be undone.
 */
export function checkFields(input: unknown, what: string, known: FieldsOf<JsonObject>): JsonObject {
  const fields = checkObject(input, what);
  const unknown = Object.keys(fields).find((name) => !Object.hasOwn(known, name));
  if (unknown === undefined) return fields;
  throw new UsageError(
    `${what}: unknown field "${unknown}"; there are ${Object.keys(known).join(', ')}`,
  );
}

export function checkObject(value: unknown, option: string): JsonObject {
  if (!isJsonObject(value)) throw invalidOption(option, 'an object', value);
  return value;
}

export function checkStringMap(value: unknown, option: string): void {
  if (value === undefined) return;
  for (const [name, text] of Object.entries(checkObject(value, option))) {
    checkString(text, `${option}.${name}`);
  }
}

function checkNonNegativeInteger(value: unknown, option: string): void {
  if (value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0)) return;
  throw invalidOption(option, 'a non-negative integer', value);
}

/** `allowsZero` is for a delay, such as a backoff. A timeout must be positive. */
export function checkDuration(value: unknown, option: string, allowsZero = false): void {
  if (value === undefined || (allowsZero && value === 0)) return;
  if (typeof value === 'number' && value > 0 && Number.isFinite(value)) return;
  throw invalidOption(option, `a number of milliseconds ${allowsZero ? 'from' : 'above'} 0`, value);
}

function checkOneOf(value: unknown, option: string, allowed: readonly string[]): void {
  if (value === undefined || allowed.includes(value as string)) return;
  throw invalidOption(option, allowed.join(' or '), value);
}

/** Validates the options of a transaction of any pattern. */
export function checkStartOptions(input: unknown, fields: Readonly<Record<string, true>>): void {
  const options = checkFields(input, 'the options of a transaction', fields);
  for (const option of [
    'timeoutToFailSeconds',
    'requestTimeoutSeconds',
    'retryIntervalSeconds',
    'retryLimit',
    'parkAfterRetries',
    'delaySeconds',
  ]) {
    checkNonNegativeInteger(options[option], option);
  }
  for (const option of ['waitResult', 'concurrent', 'requireReceipt'])
    flagOf(options[option], option);
  const timeouts = checkObject(options['stepTimeoutSeconds'] ?? {}, 'stepTimeoutSeconds');
  for (const [call, seconds] of Object.entries(timeouts)) {
    if (!Number.isSafeInteger(seconds) || (seconds as number) < 1)
      throw invalidOption(`stepTimeoutSeconds.${call}`, 'a positive integer', seconds);
  }
  checkStringMap(options['branchHeaders'], 'branchHeaders');
  checkString(options['name'] ?? '', 'name');
  checkStringMap(options['labels'], 'labels');
  checkObject(options['outcome'] ?? {}, 'outcome');
  checkDeliverAt(options);
  checkOneOf(options['branchProtocol'], 'branchProtocol', ['http', 'grpc', 'json-rpc']);
}

function checkDeliverAt({ deliverAt, delaySeconds }: JsonObject): void {
  if (deliverAt === undefined) return;
  if (!isDate(deliverAt) || Number.isNaN(deliverAt.getTime()))
    throw invalidOption('deliverAt', 'a valid Date', deliverAt);
  if (delaySeconds !== undefined)
    throw new UsageError('give delaySeconds or deliverAt, but not both');
}

export function checkStepNumbers(value: unknown, option: string): void {
  if (Array.isArray(value)) return;
  throw invalidOption(option, 'a list of their numbers, such as [0, 1]', value);
}

/** Checks the field names of a step or branch. Its pattern checks the values. */
export function checkStep<T extends object>(input: T, what: string, fields: FieldsOf<T>): void {
  checkFields(input, what, fields);
}

export function checkClientOptions(input: unknown, fields: Readonly<Record<string, true>>): void {
  const options = checkFields(input, 'the options of the client', fields);
  const { endpoints } = options;
  if (!Array.isArray(endpoints) || endpoints.length === 0) {
    throw invalidOption(
      'endpoints',
      "a list of at least one, such as ['http://127.0.0.1:36789']",
      endpoints,
    );
  }
  for (const [at, endpoint] of endpoints.entries()) checkString(endpoint, `endpoints[${at}]`);
  checkOneOf(options['protocol'], 'protocol', ['http', 'grpc']);
  for (const option of ['attemptTimeoutMs', 'totalTimeoutMs', 'branchTimeoutMs']) {
    checkDuration(options[option], option);
  }
  for (const option of ['pauseMs', 'pauseMsMax']) checkDuration(options[option], option, true);
  if (typeof options['headers'] !== 'function') checkStringMap(options['headers'], 'headers');
  const { tls } = options;
  if (tls === undefined) return;
  // The error omits the value, because it may be a private key.
  if (!isJsonObject(tls))
    throw new UsageError('tls must be an object, which may have ca, cert and key');
  checkFields(tls, 'tls', { ca: true, cert: true, key: true });
  const plain = (endpoints as string[]).find((endpoint) => /^http:/i.test(endpoint));
  if (plain !== undefined) throw invalidOption('an endpoint', 'https:// where tls is given', plain);
}

/** An option that is sent only if it is true. @throws UsageError */
export function flagOf(value: unknown, option: string): true | undefined {
  if (value === undefined || value === false) return undefined;
  if (value === true) return true;
  throw invalidOption(option, 'true or false', value);
}
