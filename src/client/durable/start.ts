// The request that starts a typed workflow, and a start by a process without a worker.

import type { Context } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { durationMs } from '../duration.ts';
import { UsageError } from '../errors.ts';
import { newGid } from '../gid.ts';
import { checkFields, checkObject, checkUrl, type FieldsOf, refused } from '../given.ts';
import { checkGid, type TransactionOptions, type TransactionRequest } from '../transaction.ts';
import { checkWorkflow, type Signals, type Workflow } from './definition.ts';
import { WorkflowHandle } from './handle.ts';
import { validateTwice } from './validation.ts';
import { canonical, toJson, WorkflowWire } from './wire.ts';

export interface WorkflowStartOptions extends CallOptions {
  /** The idempotency key. Default: a locally generated one. */
  readonly gid?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface RemoteStartOptions extends WorkflowStartOptions {
  /** That of the workers that run the workflow. */
  readonly callback: string;
}

export const START_OPTIONS: FieldsOf<WorkflowStartOptions> = {
  gid: true,
  labels: true,
  signal: true,
};
const REMOTE_OPTIONS: FieldsOf<RemoteStartOptions> = { ...START_OPTIONS, callback: true };

export function checkCallback(callback: string): void {
  checkUrl(callback, 'callback', 'the URL at which the cluster reaches this program');
  if (!callback.includes('://')) throw refused('callback', 'a URL', callback);
}

export async function startRemotely<Result, Declared extends Signals>(
  { coordinator, clock, newRunId }: Context,
  workflow: Workflow<unknown, Result, Declared>,
  input: unknown,
  options: RemoteStartOptions,
): Promise<WorkflowHandle<Result, Declared>> {
  checkFields(checkObject(options, 'options'), 'the options of startWorkflow', REMOTE_OPTIONS);
  checkWorkflow(workflow);
  checkCallback(options.callback);
  const gid = checkGid(options.gid ?? newGid());
  const json = canonical(toJson(input));
  const checked = workflow.input && (await validateTwice(workflow.input, json));
  if (checked !== undefined && 'problem' in checked)
    throw new UsageError(`the input of workflow ${workflow.name} is invalid: ${checked.problem}`);
  const wire = new WorkflowWire(coordinator);
  // With nothing to wait for, the cluster calls a worker at once.
  const events = [{ type: 'suspend', retries: [] }] as const;
  const first = { run: newRunId(), seq: 1, known: 0, events };
  await wire.start(startRequest(workflow, json, { ...options, gid }), first, {
    signal: options.signal,
  });
  return new WorkflowHandle(gid, { wire, clock, newId: newRunId, workflow });
}

export function startRequest(
  workflow: Omit<Workflow, 'run'>,
  input: string,
  options: Partial<RemoteStartOptions> & { readonly gid: string },
): TransactionRequest {
  return {
    gid: options.gid,
    transactionType: 'workflow',
    options: transactionOptionsOf(workflow, options),
    ...(options.callback === undefined ? {} : { queryPrepared: options.callback }),
    customData: JSON.stringify({
      data: Buffer.from(input).toString('base64'),
      name: workflow.name,
    }),
  };
}

function transactionOptionsOf(
  workflow: Omit<Workflow, 'run'>,
  { labels }: WorkflowStartOptions,
): TransactionOptions {
  const { timeout, retryInterval, headers } = workflow;
  const seconds = (duration: NonNullable<typeof timeout>): number =>
    Math.ceil(durationMs(duration, 'a duration') / 1_000);
  return {
    ...(timeout === undefined ? {} : { timeoutToFailSeconds: seconds(timeout) }),
    ...(retryInterval === undefined ? {} : { retryIntervalSeconds: seconds(retryInterval) }),
    ...(headers === undefined ? {} : { branchHeaders: headers }),
    ...(labels === undefined ? {} : { labels }),
  };
}
