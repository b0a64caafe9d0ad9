// Starts a typed workflow from a process that does not run it.

import type { Context } from '../context.ts';
import { checkFields, checkObject, type FieldsOf } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import { newGid } from '../core/gid.ts';
import { checkGid } from '../transactions/transaction.ts';
import { checkWorkflow, type Signals, type Workflow } from './definition.ts';
import { WorkflowHandle } from './handle.ts';
import {
  checkCallback,
  type RemoteStartOptions,
  rootStartRequest,
  START_OPTIONS,
} from './start-request.ts';
import { validateTwice } from './validation.ts';
import { canonical, fromJson, toJson, WorkflowWire } from './wire.ts';
import { isServerless } from './worker/serverless.ts';

const REMOTE_OPTIONS: FieldsOf<RemoteStartOptions> = {
  ...START_OPTIONS,
  callback: true,
  serverless: true,
};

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
  const serverless = isServerless(options.serverless);
  const wire = new WorkflowWire(coordinator);
  const json = canonical(toJson(input));
  await startSuspended(wire, newRunId(), workflow, json, { ...options, gid, serverless });
  return new WorkflowHandle(gid, { wire, clock, newId: newRunId, workflow });
}

/**
 * Creates the workflow without running it. The cluster then calls a worker at the callback URL to
 * run it. `run` is the id of this execution, which only records the start.
 */
export async function startSuspended(
  wire: WorkflowWire,
  run: string,
  workflow: Workflow,
  json: string,
  options: RemoteStartOptions & { readonly gid: string },
): Promise<void> {
  const checked = workflow.input && (await validateTwice(workflow.input, () => fromJson(json)));
  if (checked !== undefined && 'problem' in checked)
    throw new UsageError(`the input of workflow ${workflow.name} is invalid: ${checked.problem}`);
  // With nothing to wait for, the cluster calls a worker at once.
  const events = [{ type: 'suspend', retries: [] }] as const;
  // The first checkpoint. `known` is the number of journal entries that this execution has seen.
  const first = { run, seq: 1, known: 0, events };
  await wire.start(rootStartRequest(workflow, json, options), first, { signal: options.signal });
}
