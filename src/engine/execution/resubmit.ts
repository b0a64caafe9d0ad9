// The idempotency check: compares a request with the transaction stored under its gid. Prepare,
// submit and prepareWorkflow all use it.
//
//   work      the type, steps, inputs and payloads, or the name and input of a workflow. A request
//             with different work is a different transaction.
//   schedule  when and in which order the work is done. A repeat cannot change it, but is the
//             same transaction.
//   the rest  names, labels, headers, outcome rules, timeouts and retries. Clients may change these
//             between repeats, so they are not compared.
//
// A field that is absent, empty, zero or false is not compared (docs/internals/protocol.md §5.3): after a
// prepare, the clients for PHP, Python and Node submit only the gid and the type.

import {
  CALLBACK_ROW,
  hasSameInputs,
  parseDelivery,
  sagaOrderOf,
  startsSameWorkflow,
  topicOf,
} from '../patterns/index.ts';
import {
  ACCEPTED_BEFORE,
  concurrencyKeyOf,
  type Extensions,
  type OperationResult,
  type StepInput,
  samePayload,
  type Transaction,
  type TransactionDefinition,
  type TransactionInput,
  type TransactionOptions,
  transportOf,
} from '../transaction/index.ts';
import { isSamePresetPayload } from './preset-payloads.ts';

const NO_BYTES = new Uint8Array();
/** The extensions that a client's defaults decide. */
const RULES: readonly string[] = [
  'defaults',
  'requiresReceipt',
  'withoutReceipts',
  'remembersRollback',
] satisfies (keyof Extensions)[];

/**
 * The first field in which the request's work differs, or undefined if it is the same work
 * (docs/internals/protocol.md §12.41).
 */
export function differingWork(
  input: TransactionInput,
  definition: TransactionDefinition,
): string | undefined {
  const { type, steps, payloads, customData } = input;
  if (type !== definition.type) return 'trans_type';
  const { isImported = false } = definition.options;
  if (type === 'workflow') {
    // On Redis and BoltDB, dtm drops the input when the workflow ends, so it cannot be compared.
    if (isImported && definition.customData === '') return undefined;
    return isAbsent(customData) || startsSameWorkflow(customData, definition.customData)
      ? undefined
      : 'custom_data';
  }
  // TCC and XA branches are registered one by one, so steps mean nothing.
  if (type === 'tcc' || type === 'xa') return undefined;
  const areSame = isImported ? mayBeSameSteps : sameSteps;
  const hasSteps = steps !== undefined && steps.length > 0;
  if (hasSteps && !areSame(steps, definition.steps)) return 'steps';
  if (hasSteps && !isImported && !hasSameInputs(input, definition)) return 'steps';
  if (payloads === undefined || payloads.length === 0) return undefined;
  // Payloads that an operator has edited are appended after the originals, and are not compared.
  const sent = definition.payloads.slice(0, definition.steps.length);
  const same = sent.every(
    (stored, at) =>
      samePayload(stored, payloads[at]) || isSamePresetPayload(definition, at, payloads[at]),
  );
  return same ? undefined : 'payloads';
}

/** A transaction cannot get another concurrency key, and a request that asks for one is not ignored. */
export function rejectionIfOtherKey(
  input: TransactionInput,
  stored: Transaction,
): OperationResult | undefined {
  const key = input.options.extensions?.concurrencyKey;
  if (key === undefined || key === concurrencyKeyOf(stored)) return undefined;
  const message = `this transaction was accepted before without this concurrency_key, and that stands. Its status is ${stored.state.status}. Do not send it again under a new gid`;
  return { kind: 'error', code: ACCEPTED_BEFORE, message };
}

/** The first field of the schedule that differs, for a request with the same work. */
export function differingSchedule(
  input: TransactionInput,
  stored: Transaction,
): string | undefined {
  const { definition, state } = stored;
  // The schedule of a transaction imported from dtm is not compared: dtm stores only part of it.
  if (definition.options.isImported) return undefined;
  const { type, protocol = definition.protocol, queryPrepared } = input;
  const hasSameTransport = ({ url }: { readonly url: string }): boolean =>
    url === '' || transportOf(protocol, url) === transportOf(definition.protocol, url);
  if (protocol !== definition.protocol && !definition.branches.every(hasSameTransport)) {
    return 'protocol';
  }
  if (!isAbsent(input.customData) && !hasSameCustomData(input, stored)) return 'custom_data';
  if (type !== 'msg') return undefined;
  // The check-back URL (`query_prepared`) is asked whether the sender committed. It must match, or
  // a second sender would commit its change where the check-back does not look.
  const hasOtherCheckBack = !isAbsent(queryPrepared) && queryPrepared !== definition.queryPrepared;
  if (state.status === 'prepared' && hasOtherCheckBack) return 'query_prepared';
  const isNewlyConcurrent = input.options.concurrent === true && !definition.concurrent;
  return isNewlyConcurrent && !isSubmittedByCheckBack(stored) ? 'concurrent' : undefined;
}

/** Compares the parsed `custom_data`, because clients also keep data of their own in it. */
function hasSameCustomData(input: TransactionInput, stored: Transaction): boolean {
  const { customData, concurrent, orders } = stored.definition;
  if (input.customData === customData) return true;
  if (input.type === 'saga') {
    const requested = sagaOrderOf(input);
    if (typeof requested === 'string' || requested.concurrent !== concurrent) return false;
    return JSON.stringify([...requested.orders]) === JSON.stringify([...orders]);
  }
  if (input.type !== 'msg' || isSubmittedByCheckBack(stored)) return true;
  return (
    JSON.stringify(parseDelivery(input.customData ?? '')) ===
    JSON.stringify(parseDelivery(customData))
  );
}

/**
 * Whether the check-back submitted the message before its sender did. The sender's submit is then
 * too late to set a delay, so its delay and concurrency are not compared.
 */
function isSubmittedByCheckBack({ state }: Transaction): boolean {
  return state.branches[CALLBACK_ROW]?.status === 'succeed';
}

function isAbsent(text: string | undefined): text is '' | undefined {
  return text === undefined || text === '';
}

/** Merges the submit's fields into the stored transaction. The prepared steps stay. */
export function mergeSubmit(
  definition: TransactionDefinition,
  submit: TransactionInput,
  storedReason: string,
): TransactionInput {
  return {
    gid: definition.gid,
    type: definition.type,
    steps: definition.steps,
    // Only the number of payloads matters here, because the stored payloads stay.
    payloads: definition.payloads.map(() => NO_BYTES),
    queryPrepared: submit.queryPrepared ?? definition.queryPrepared,
    protocol: submit.protocol ?? definition.protocol,
    customData: submit.customData ?? definition.customData,
    rollbackReason: submit.rollbackReason ?? storedReason,
    options: withExtensions(mergeOptions(definition.options, submit.options), definition, submit),
  };
}

function withExtensions(
  options: TransactionOptions,
  definition: TransactionDefinition,
  submit: TransactionInput,
): TransactionOptions {
  const stored = definition.options.extensions;
  const requested = submit.options.extensions;
  if (requested === undefined)
    return stored === undefined ? options : { extensions: stored, ...options };
  // With the setting `compat.strictResubmit` a submit may have other steps, which are ignored with
  // their options. The stored `keySeed` always stays, because idempotency keys derive from it.
  const isSameWork = differingWork(submit, definition) === undefined;
  // In a rolling deploy, the prepare and the submit may come from programs with different defaults.
  const keepsRules = (stored?.defaults ?? requested.defaults) !== undefined;
  const accepted = Object.entries(requested).filter(
    ([key]) =>
      // Only the creator has chosen the URLs.
      key !== 'isRemote' &&
      (isSameWork || key !== 'steps') &&
      (key !== 'keySeed' || stored?.keySeed === undefined) &&
      !(keepsRules && RULES.includes(key)),
  );
  const extensions: Extensions = { ...stored, ...Object.fromEntries(accepted) };
  if (extensions.steps === undefined) return { extensions, ...options };
  // A step that was prepared as a pivot stays a pivot, whatever the submit says.
  const steps = extensions.steps.map((step, at) =>
    stored?.steps?.[at]?.isPivot ? { ...step, isPivot: true as const } : step,
  );
  return { extensions: { ...extensions, steps }, ...options };
}

function mergeOptions(
  stored: TransactionOptions,
  requested: Partial<TransactionOptions>,
): TransactionOptions {
  const headers = requested.branchHeaders ?? {};
  const merged = {
    waitResult: requested.waitResult === true || stored.waitResult,
    timeoutToFailS: nonZero(requested.timeoutToFailS) ?? stored.timeoutToFailS,
    requestTimeoutS: nonZero(requested.requestTimeoutS) ?? stored.requestTimeoutS,
    retryIntervalS: nonZero(requested.retryIntervalS) ?? stored.retryIntervalS,
    retryLimit: nonZero(requested.retryLimit) ?? stored.retryLimit,
    retryCount: nonZero(requested.retryCount) ?? stored.retryCount,
    branchHeaders: Object.keys(headers).length > 0 ? headers : stored.branchHeaders,
    concurrent: requested.concurrent === true || stored.concurrent,
  };
  return stored.isImported ? { isImported: true, ...merged } : merged;
}

function nonZero(value: number | undefined): number | undefined {
  return value === 0 ? undefined : value;
}

function sameSteps(requested: readonly StepInput[], stored: readonly StepInput[]): boolean {
  return (
    requested.length === stored.length &&
    requested.every(({ action, compensate }, at) => {
      const other = stored[at];
      return other !== undefined && action === other.action && compensate === other.compensate;
    })
  );
}

/**
 * Compares leniently, for a transaction imported from dtm. dtm stores a topic's subscribers but not
 * its name, so a topic step matches any step. Its branch rows may also have expired.
 */
function mayBeSameSteps(requested: readonly StepInput[], stored: readonly StepInput[]): boolean {
  const known = requested.map((step, at) =>
    topicOf(step) === undefined ? step : (stored[at] ?? step),
  );
  return stored.length === 0 || sameSteps(known, stored);
}
