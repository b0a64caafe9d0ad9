// Starts a typed workflow from a process that does not run it.

import { type Context, gidOf } from '../context.ts';
import { checkFields, type FieldsOf } from '../core/arguments.ts';
import { positionalGidFor } from '../core/attempt.ts';
import { UsageError } from '../core/errors.ts';
import { checkGid } from '../transactions/transaction.ts';
import { checkWorkflow, type Signals, type Workflow } from './definition.ts';
import { WorkflowHandle } from './handle.ts';
import { sendSignal } from './signal-request.ts';
import {
  type ChosenGid,
  checkDestination,
  DESTINATION_OPTIONS,
  type Destination,
  rootStartRequest,
  type SignalWithStartOptions,
  START_OPTIONS,
  type WorkflowStartOptions,
} from './start-request.ts';
import { validateTwice } from './validation.ts';
import { fromJson, sentJson, WorkflowWire } from './wire.ts';
import { isServerless } from './worker/serverless.ts';

const REMOTE_OPTIONS: FieldsOf<WorkflowStartOptions & Destination> = {
  ...START_OPTIONS,
  ...DESTINATION_OPTIONS,
};

const SIGNAL_OPTIONS: FieldsOf<SignalWithStartOptions & Destination> = {
  ...REMOTE_OPTIONS,
  key: true,
  id: true,
};

export async function startRemotely<Result, Declared extends Signals, Progress>(
  context: Context,
  workflow: Workflow<unknown, Result, Declared, Progress>,
  input: unknown,
  options: WorkflowStartOptions & Destination,
): Promise<WorkflowHandle<Result, Declared, Progress>> {
  checkFields(options, 'the options of startWorkflow', REMOTE_OPTIONS);
  checkWorkflow(workflow);
  checkDestination(options);
  const { coordinator, newRunId } = context;
  const id = gidOf(options.gid);
  const serverless = isServerless(options.serverless);
  const wire = new WorkflowWire(coordinator);
  const json = sentJson(input, 'the input');
  const gid = id.value;
  await id.send((attempt) => {
    const positionalGid = attempt?.positionalGids.guardFor(gid);
    const remote = { ...options, gid, positionalGid, serverless };
    return startSuspended(wire, newRunId(), workflow, json, remote);
  });
  return new WorkflowHandle(gid, { wire, context, workflow });
}

/** The cluster calls a worker back if the workflow is new, or the signal wakes it. */
export async function signalWithStart(
  { coordinator, newRunId }: Context,
  workflow: Workflow,
  { input, name, data }: { readonly input: unknown; readonly name: string; readonly data: unknown },
  options: SignalWithStartOptions & Destination,
): Promise<void> {
  checkFields(options, 'the options of signalWithStart', SIGNAL_OPTIONS);
  checkWorkflow(workflow);
  checkDestination(options);
  const gid = checkGid(options.gid);
  const json = sentJson(input, 'the input');
  const serverless = isServerless(options.serverless);
  const positionalGid = positionalGidFor(gid);
  const request = rootStartRequest(workflow, json, { ...options, gid, positionalGid, serverless });
  await sendSignal({ workflow, name, data }, options, newRunId, async (signal) => {
    await checkInput(workflow, json);
    const wire = new WorkflowWire(coordinator);
    await wire.signalWithStart(request, signal, { signal: options.signal });
  });
}

export async function checkInput({ name, input }: Workflow, json: string): Promise<void> {
  const checked = input && (await validateTwice(input, () => fromJson(json)));
  if (checked !== undefined && 'problem' in checked)
    throw new UsageError(`the input of workflow ${name} is invalid: ${checked.problem}`);
}

/**
 * Creates the workflow without running it. The cluster then has a worker
 * run it. `run` is the id of this execution, which only records the start.
 */
export async function startSuspended(
  wire: WorkflowWire,
  run: string,
  workflow: Workflow,
  json: string,
  options: WorkflowStartOptions & Destination & ChosenGid,
): Promise<void> {
  await checkInput(workflow, json);
  // With nothing to wait for, the cluster calls a worker at once.
  const events = [{ type: 'suspend', retries: [] }] as const;
  // The first checkpoint. `known` is the number of journal entries that this execution has seen.
  const first = { run, seq: 1, known: 0, events };
  await wire.start(rootStartRequest(workflow, json, options), first, { signal: options.signal });
}
