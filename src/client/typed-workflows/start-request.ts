// The request that starts a typed workflow. Pure.

import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkUrl, type FieldsOf, invalidOption } from '../core/arguments.ts';
import { durationMs } from '../core/duration.ts';
import { UsageError } from '../core/errors.ts';
import { queueAddress } from '../queues/address.ts';
import { DEFAULTS_MARK } from '../rules.ts';
import {
  type ConcurrencyOptions,
  concurrencyOptionsOf,
  type TransactionOptions,
  type TransactionRequest,
  withGidRetentionMin,
  withHeaderOptions,
} from '../transactions/transaction.ts';
import { isAllOrNothing, type SignalOptions, type Workflow } from './definition.ts';
import { CALLBACK_TIMEOUT_SECONDS } from './worker/serverless.ts';

export interface WorkflowStartOptions extends CallOptions, ConcurrencyOptions {
  /** The idempotency key. Default: a random one. A handler or a step must give one. */
  readonly gid?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface RemoteStartOptions extends WorkflowStartOptions {
  /** The callback URL of the workers that run the workflow. */
  readonly callback: string;
  /** Whether the workflow's workers are serverless. Default: false. */
  readonly serverless?: boolean;
}

/** Options that name a queue in place of a callback URL. */
export type OnQueue<Options> = Omit<Options, 'callback' | 'serverless'> & {
  /** The queue of the workers that run the workflow. */
  readonly queue: string;
};

/** Where the cluster finds the workers of a workflow. */
export interface Destination {
  readonly callback?: string | undefined;
  readonly queue?: string | undefined;
  readonly serverless?: boolean;
}

export const DESTINATION_OPTIONS: FieldsOf<Destination> = {
  queue: true,
  callback: true,
  serverless: true,
};

export interface SignalWithStartOptions extends WorkflowStartOptions, SignalOptions {
  readonly gid: string;
}

export interface RemoteSignalWithStartOptions
  extends SignalWithStartOptions,
    Pick<RemoteStartOptions, 'callback' | 'serverless'> {}

export interface ChosenGid {
  readonly gid: string;
  /** See core/positional-gids.ts. */
  readonly positionalGid?: string | undefined;
}

/** The workflow that checks a callback URL. Its gid is not worth remembering. */
export const PROBE_NAME = 'assent.verify';

export const START_OPTIONS: FieldsOf<WorkflowStartOptions> = {
  gid: true,
  labels: true,
  concurrencyKey: true,
  onConflict: true,
  signal: true,
};

export function checkDestination({ callback, queue, serverless }: Destination): void {
  if (queue === undefined) {
    checkUrl(
      callback,
      'callback',
      'the URL at which the cluster reaches this program, unless there is the option queue',
    );
    if (callback?.includes('://') !== true) throw invalidOption('callback', 'a URL', callback);
    return;
  }
  queueAddress(queue);
  if (callback !== undefined) throw new UsageError('give callback or queue, but not both');
  if (serverless === true)
    throw new UsageError('a serverless worker cannot poll a queue, so it needs a callback');
}

/**
 * The start request for a gid that is not derived from a parent's. The cluster must remember such a
 * gid for long, whereas a derived gid can recur only with its parent's.
 */
export function rootStartRequest(
  ...[workflow, input, options]: Parameters<typeof startRequest>
): TransactionRequest {
  if (workflow.gidRetention !== undefined || workflow.name === PROBE_NAME)
    return startRequest(workflow, input, options);
  const headers = withGidRetentionMin(workflow.headers);
  return startRequest({ ...workflow, headers }, input, options);
}

export function startRequest(
  workflow: Omit<Workflow, 'run'>,
  input: string,
  options: WorkflowStartOptions & Destination & ChosenGid,
): TransactionRequest {
  const address = options.queue === undefined ? options.callback : queueAddress(options.queue);
  return {
    gid: options.gid,
    rules: { defaults: DEFAULTS_MARK, positional_gid: options.positionalGid },
    transactionType: 'workflow',
    options: transactionOptionsOf(workflow, options),
    ...(address === undefined ? {} : { queryPrepared: address }),
    ...(isAllOrNothing(workflow) && { isAllOrNothing: true }),
    customData: JSON.stringify({
      data: Buffer.from(input).toString('base64'),
      name: workflow.name,
    }),
  };
}

function transactionOptionsOf(
  workflow: Omit<Workflow, 'run'>,
  options: WorkflowStartOptions & Destination,
): TransactionOptions {
  const { labels, serverless } = options;
  const { timeout, retryInterval } = workflow;
  const seconds = (duration: NonNullable<typeof timeout>): number =>
    Math.ceil(durationMs(duration, 'a duration') / 1_000);
  return {
    ...(timeout === undefined ? {} : { timeoutToFailSeconds: seconds(timeout) }),
    ...(retryInterval === undefined ? {} : { retryIntervalSeconds: seconds(retryInterval) }),
    ...(serverless === true ? { requestTimeoutSeconds: CALLBACK_TIMEOUT_SECONDS } : {}),
    ...headerOptionsOf(workflow),
    ...(labels === undefined ? {} : { labels }),
    ...concurrencyOptionsOf(options),
  };
}

/** The options that travel in the branch headers. */
function headerOptionsOf(
  workflow: Omit<Workflow, 'run'>,
): Pick<TransactionOptions, 'branchHeaders' | 'gidRetention'> {
  const { headers, gidRetention, timeout } = workflow;
  if (timeout === undefined || !isAllOrNothing(workflow))
    return {
      ...(headers === undefined ? {} : { branchHeaders: headers }),
      ...(gidRetention === undefined ? {} : { gidRetention }),
    };
  const branchHeaders = withHeaderOptions(headers ?? {}, {
    on_timeout: 'try_cancel',
    gid_retention_ms: gidRetention && durationMs(gidRetention, 'gidRetention'),
  });
  return { branchHeaders };
}
