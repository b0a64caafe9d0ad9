// How Assent 0.2 compared a repeated submit with the stored transaction, and merged the two. A
// submitted field that is absent, empty, zero or false is ignored.

import { CALLBACK_ROW } from '../patterns/index.ts';
import {
  samePayload,
  type Transaction,
  type TransactionDefinition,
  type TransactionInput,
  type TransactionOptions,
} from '../transaction/index.ts';

const NUMERIC_OPTIONS = [
  'timeoutToFailS',
  'requestTimeoutS',
  'retryIntervalS',
  'retryLimit',
  'retryCount',
] as const;

export function isRepeat(input: TransactionInput, { definition, state }: Transaction): boolean {
  const isCheckedBack =
    definition.type === 'msg' && state.branches[CALLBACK_ROW]?.status === 'succeed';
  return (
    input.type === definition.type &&
    stepsAgree(input, definition) &&
    agrees(input.queryPrepared, definition.queryPrepared) &&
    agrees(input.protocol, definition.protocol) &&
    (agrees(input.customData, definition.customData) || isCheckedBack) &&
    optionsAgree(input.options, definition.options)
  );
}

export function stepsAgree(input: TransactionInput, stored: TransactionDefinition): boolean {
  const { steps = [], payloads = [] } = input;
  if (stored.type !== 'saga' && stored.type !== 'msg') return true;
  const sameSteps =
    steps.length === stored.steps.length &&
    stored.steps.every(
      ({ action, compensate }, at) =>
        action === steps[at]?.action && compensate === steps[at].compensate,
    );
  if (steps.length > 0 && !sameSteps) return false;
  return (
    payloads.length === 0 ||
    stored.payloads.every((payload, at) => samePayload(payload, payloads[at]))
  );
}

export function mergeSubmit(
  { definition, state }: Transaction,
  submit: TransactionInput,
): TransactionInput {
  const stored = definition.options;
  const submitted = submit.options;
  const headers = submitted.branchHeaders ?? {};
  const options = {
    ...stored,
    waitResult: submitted.waitResult === true || stored.waitResult,
    concurrent: submitted.concurrent === true || stored.concurrent,
    branchHeaders: Object.keys(headers).length > 0 ? headers : stored.branchHeaders,
  };
  for (const name of NUMERIC_OPTIONS) options[name] = submitted[name] || stored[name];
  return {
    gid: definition.gid,
    type: definition.type,
    steps: definition.steps,
    // Empty placeholders: only their number matters, because the stored payloads are kept.
    payloads: definition.payloads.map(() => new Uint8Array()),
    queryPrepared: submit.queryPrepared ?? definition.queryPrepared,
    protocol: submit.protocol ?? definition.protocol,
    customData: submit.customData ?? definition.customData,
    rollbackReason: submit.rollbackReason ?? state.rollbackReason,
    options,
  };
}

function optionsAgree(submitted: Partial<TransactionOptions>, stored: TransactionOptions): boolean {
  const headers = Object.entries(submitted.branchHeaders ?? {});
  const sameHeaders =
    headers.length === Object.keys(stored.branchHeaders).length &&
    headers.every(([name, value]) => stored.branchHeaders[name] === value);
  return (
    NUMERIC_OPTIONS.every((name) => (submitted[name] || stored[name]) === stored[name]) &&
    (submitted.concurrent !== true || stored.concurrent) &&
    (headers.length === 0 || sameHeaders)
  );
}

function agrees(submitted: string | undefined, stored: string): boolean {
  return submitted === undefined || submitted === '' || submitted === stored;
}
