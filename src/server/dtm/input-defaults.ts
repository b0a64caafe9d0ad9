// Derives request size limits and transaction defaults from the settings. The defaults are sent
// with each command, so that the settings of the node that received the request apply, not the
// leader's.

import type { TransactionDefaults } from '../../engine/transaction/index.ts';
import type { Config } from '../config/index.ts';
import type { InputLimits, RequestsOptions } from './index.ts';

/** A new cluster extends it (engine/replica/extended-retention.ts). */
const UNSET_RETENTION_MS = 86_400_000;

export function transactionDefaults(config: Config): TransactionDefaults {
  const { transactions, retention, compat } = config;
  return {
    timeoutToFailMs: transactions.timeoutToFailMs,
    retryIntervalMs: transactions.retryIntervalMs,
    requestTimeoutMs: transactions.requestTimeoutMs,
    retentionMs: retention.finishedMs || UNSET_RETENTION_MS,
    preparedExpiryMs: retention.preparedExpiryMs,
    strictResubmit: compat.strictResubmit,
    rowsMax: transactions.rowsMax,
  };
}

export function requestsOptionsOf(config: Config): RequestsOptions {
  return {
    defaults: transactionDefaults(config),
    operationTimeoutMs: config.api.operationTimeoutMs,
  };
}

export function inputLimits({ api, transactions }: Config): InputLimits {
  return {
    rowsMax: transactions.rowsMax,
    transactionBytesMax: api.transactionBytesMax,
    customDataBytesMax: api.customDataBytesMax,
    depthMax: api.jsonDepthMax,
    valuesMax: api.jsonValuesMax,
  };
}

/**
 * The largest response body. It must fit into `api.inflightBytesMax` with some headroom, or it
 * could never be sent.
 */
export function responseBytesMax({ api }: Config): number {
  return Math.min(api.answerBytesMax, Math.floor((3 * api.inflightBytesMax) / 4));
}
