// Compares a request with the transaction that is stored under its gid: does it ask for the same, for
// something else, or for more?
//
// A field that is absent, empty, zero or false is not compared (docs/protocol.md §5.3): after a prepare, the
// clients for PHP, Python and Node submit only the gid and the type.

import { OWN_CALL_ROW } from '../patterns/index.ts';
import {
  type StepInput,
  samePayload,
  type Transaction,
  type TransactionDefinition,
  type TransactionInput,
  type TransactionOptions,
  type TransactionType,
} from '../transaction/index.ts';

const NO_BYTES = new Uint8Array();

/** Branches of the other types are registered one by one, so steps in a submit mean nothing. */
const STATES_ITS_STEPS: ReadonlySet<TransactionType> = new Set(['saga', 'msg']);

/**
 * The name of the first field that differs from the stored one, as requests call it. Undefined: the request
 * asks for the same (P6, docs/protocol.md §12.41). `wait_result` and the reason are not compared, because
 * they are not part of what is to be done.
 */
export function differingField(input: TransactionInput, stored: Transaction): string | undefined {
  const { definition } = stored;
  const differing = differingWork(input, definition);
  if (differing !== undefined) return differing;
  if (!agrees(input.queryPrepared, definition.queryPrepared)) return 'query_prepared';
  if (!agrees(input.protocol, definition.protocol)) return 'protocol';
  if (!agrees(input.customData, definition.customData) && !submittedByCheckBack(stored)) {
    return 'custom_data';
  }
  return differingOption(input.options, definition.options);
}

/**
 * Clients give the delay of a message when they submit it. If the check-back was first, the delay comes too
 * late.
 */
function submittedByCheckBack({ definition, state }: Transaction): boolean {
  return definition.type === 'msg' && state.branches[OWN_CALL_ROW]?.status === 'succeed';
}

/**
 * Like `differingField`, but compares only what is to be done: the type, and the steps and payloads if any
 * are given. A submit may replace the other fields that were prepared.
 */
export function differingWork(
  { type, steps, payloads }: TransactionInput,
  definition: TransactionDefinition,
): string | undefined {
  if (type !== definition.type) return 'trans_type';
  if (!STATES_ITS_STEPS.has(definition.type)) return undefined;
  if (steps !== undefined && steps.length > 0 && !sameSteps(steps, definition.steps)) {
    return 'steps';
  }
  if (payloads === undefined || payloads.length === 0) return undefined;
  // Behind those of the steps stand the corrections of operators.
  const sent = definition.payloads.slice(0, definition.steps.length);
  const same = sent.every((stored, at) => samePayload(stored, payloads[at]));
  return same ? undefined : 'payloads';
}

/** The stored transaction, with the fields that the submit gives. The steps stay as they were prepared. */
export function mergeSubmit(
  definition: TransactionDefinition,
  submit: TransactionInput,
  storedReason: string,
): TransactionInput {
  return {
    gid: definition.gid,
    type: definition.type,
    steps: definition.steps,
    // Only their number matters here, because the stored payloads stay.
    payloads: definition.payloads.map(() => NO_BYTES),
    queryPrepared: submit.queryPrepared ?? definition.queryPrepared,
    protocol: submit.protocol ?? definition.protocol,
    customData: submit.customData ?? definition.customData,
    rollbackReason: submit.rollbackReason ?? storedReason,
    options: mergeOptions(definition.options, submit.options),
  };
}

function mergeOptions(
  stored: TransactionOptions,
  given: Partial<TransactionOptions>,
): TransactionOptions {
  const headers = given.branchHeaders ?? {};
  return {
    waitResult: given.waitResult === true || stored.waitResult,
    timeoutToFailS: nonZero(given.timeoutToFailS) ?? stored.timeoutToFailS,
    requestTimeoutS: nonZero(given.requestTimeoutS) ?? stored.requestTimeoutS,
    retryIntervalS: nonZero(given.retryIntervalS) ?? stored.retryIntervalS,
    retryLimit: nonZero(given.retryLimit) ?? stored.retryLimit,
    retryCount: nonZero(given.retryCount) ?? stored.retryCount,
    branchHeaders: Object.keys(headers).length > 0 ? headers : stored.branchHeaders,
    concurrent: given.concurrent === true || stored.concurrent,
  };
}

function differingOption(
  given: Partial<TransactionOptions>,
  stored: TransactionOptions,
): string | undefined {
  const headers = given.branchHeaders ?? {};
  if (!agrees(nonZero(given.timeoutToFailS), stored.timeoutToFailS)) return 'timeout_to_fail';
  if (!agrees(nonZero(given.requestTimeoutS), stored.requestTimeoutS)) return 'request_timeout';
  if (!agrees(nonZero(given.retryIntervalS), stored.retryIntervalS)) return 'retry_interval';
  if (!agrees(nonZero(given.retryLimit), stored.retryLimit)) return 'retry_limit';
  if (!agrees(nonZero(given.retryCount), stored.retryCount)) return 'retry_count';
  if (given.concurrent === true && !stored.concurrent) return 'concurrent';
  if (Object.keys(headers).length === 0 || sameHeaders(headers, stored.branchHeaders)) {
    return undefined;
  }
  return 'branch_headers';
}

function nonZero(value: number | undefined): number | undefined {
  return value === 0 ? undefined : value;
}

function agrees<T>(given: T | undefined, stored: T): boolean {
  return given === undefined || given === '' || given === stored;
}

function sameSteps(given: readonly StepInput[], stored: readonly StepInput[]): boolean {
  return (
    given.length === stored.length &&
    given.every(({ action, compensate }, at) => {
      const other = stored[at];
      return other !== undefined && action === other.action && compensate === other.compensate;
    })
  );
}

/** A client that repeats a request does so in another span. */
function comparedNames(headers: Readonly<Record<string, string>>): readonly string[] {
  return Object.keys(headers).filter((name) => !/^trace(?:parent|state)$/i.test(name));
}

function sameHeaders(
  given: Readonly<Record<string, string>>,
  stored: Readonly<Record<string, string>>,
): boolean {
  const names = comparedNames(given);
  return (
    names.length === comparedNames(stored).length &&
    names.every((name) => Object.hasOwn(stored, name) && given[name] === stored[name])
  );
}
