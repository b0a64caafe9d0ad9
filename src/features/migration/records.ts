// Validates a transaction imported from dtm's database (a record) by the rules for a client's
// request. A finished one calls no service, so its URLs and branch ids are not checked, and
// invalid options are dropped.

import type { CheckedInputOf } from '../../contract/index.ts';
import { type ImportedRecord, isBase64 } from '../../engine/patterns/index.ts';
import {
  BRANCH_STATUSES,
  isFinal,
  PROTOCOLS,
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type TransactionOptions,
  unambiguousUrl,
} from '../../engine/transaction/index.ts';
import { checkAllowed } from '../../server/dtm/allowed-urls.ts';
import { isOptionsHeader } from '../../server/dtm/extension-input.ts';
import { type RawOptions, shownValue, type TransactionInputs } from '../../server/dtm/index.ts';
import { checkBranchId, checkBranchUrl, checkGid } from '../../server/dtm/validation.ts';
import type { Egress } from '../../server/egress/index.ts';
import { InvalidRequestError } from '../../server/listener/errors.ts';

type DtmRecord = CheckedInputOf<'POST /v1/migration/transactions'>['records'][number];

interface Rules {
  readonly inputs: TransactionInputs;
  readonly egress: Egress;
}

/** @throws InvalidRequestError */
export function checkedRecord(record: DtmRecord, rules: Rules): ImportedRecord {
  const { queryPrepared, customData, rollbackReason, result, payloads } = record;
  const type = enumValueOf(TRANSACTION_TYPES, record.type, 'trans_type');
  const status = enumValueOf(TRANSACTION_STATUSES, record.status, 'status');
  const protocol = enumValueOf(PROTOCOLS, record.protocol || 'http', 'protocol');
  if (!payloads.every(isBase64)) throw new InvalidRequestError('a payload is not base64');
  // Early versions of dtm kept a row for the try of a TCC, which only the client calls.
  const rows = record.rows
    .filter(({ op }) => op !== 'try')
    .map((row) => {
      if ((row.payload ?? -1) >= payloads.length) {
        throw new InvalidRequestError(
          `the payload of branch ${shownValue(row.branchId)} is missing`,
        );
      }
      return { ...row, status: enumValueOf(BRANCH_STATUSES, row.status, 'the status of a branch') };
    });
  if (!isFinal(status)) {
    for (const { branchId, url } of rows) {
      checkBranchId(branchId);
      checkBranchUrl(url, protocol, `the URL of branch ${branchId}`);
      checkAllowed(rules.egress, unambiguousUrl(protocol, url), `the URL of branch ${branchId}`);
    }
    if (type === 'msg' || type === 'workflow')
      checkAllowed(rules.egress, unambiguousUrl(protocol, queryPrepared), 'query_prepared');
  }
  const { createMs, updateMs, nextMs, intervalMs } = record;
  return {
    gid: checkGid(record.gid),
    type,
    status,
    protocol,
    queryPrepared,
    customData,
    options: optionsOf(record, rules.inputs, isFinal(status)),
    rollbackReason,
    result,
    createMs,
    updateMs,
    nextMs,
    intervalMs,
    payloads,
    rows,
  };
}

function enumValueOf<Choice extends string>(
  choices: readonly Choice[],
  text: string,
  field: string,
): Choice {
  const choice = choices.find((one) => one === text);
  if (choice !== undefined) return choice;
  throw new InvalidRequestError(
    `${field} must be one of ${choices.join(', ')}, got ${shownValue(text)}`,
  );
}

function optionsOf(
  record: DtmRecord,
  inputs: TransactionInputs,
  isFinished: boolean,
): Partial<TransactionOptions> {
  const { gid, type, protocol, queryPrepared, customData } = record;
  const request = { gid, type, protocol, queryPrepared, customData, rollbackReason: '' };
  try {
    const options = rawOptionsOf(record);
    return inputs.transaction({
      ...request,
      options,
      steps: [],
      payloads: [],
      requestExtra: new Map(),
    }).options;
  } catch (error) {
    if (isFinished && error instanceof InvalidRequestError) return {};
    throw error;
  }
}

function objectOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function parsed(text: string, field: string): Readonly<Record<string, unknown>> {
  try {
    return objectOf(JSON.parse(text || '{}'));
  } catch {
    // MySQL cuts a long text off, unless it is in strict mode.
    throw new InvalidRequestError(`${field} is not JSON`);
  }
}

function rawOptionsOf(record: DtmRecord): RawOptions {
  const options = parsed(record.options, 'options');
  // Before dtm 1.16.2, ext_data had the headers that were passed through.
  const headers = [
    ...Object.entries(objectOf(parsed(record.extData, 'ext_data')['headers'])),
    ...Object.entries(objectOf(options['branch_headers'])),
  ];
  return {
    waitResult: options['wait_result'] === true,
    concurrent: options['concurrent'] === true,
    timeoutToFailS: options['timeout_to_fail'],
    requestTimeoutS: options['request_timeout'],
    retryIntervalS: options['retry_interval'],
    retryLimit: options['retry_limit'],
    retryCount: options['retry_count'],
    // Drops Assent-Options, so that it does not take effect now: dtm treated it as a plain header.
    branchHeaders: new Map(
      headers
        .filter(([name]) => !isOptionsHeader(name))
        .map(([name, value]) => [name, String(value)]),
    ),
  };
}
