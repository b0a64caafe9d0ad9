// The wire format of the requests on typed workflows, as part of a command
// (command-codec.ts).

import type { ChangeWorkflow, StartWorkflow } from '../../commands/index.ts';
import {
  nilToUndefined,
  packDefaults,
  packInput,
  unpackDefaults,
  unpackInput,
} from '../../state/index.ts';
import type { Signal, WorkflowEvent } from '../../transaction/index.ts';

type TypedWorkflowRequest = StartWorkflow | ChangeWorkflow;
type StartFields = readonly [unknown[], unknown[], string, string, string?];

const EVENT_BYTES = 100;

/** The fields that follow the request's kind. */
export function packTypedWorkflowRequest(request: TypedWorkflowRequest): readonly unknown[] {
  if (request.kind === 'changeWorkflow')
    return [request.gid, JSON.stringify(request.change), request.rowsMax];
  const { transaction, defaults, run, events, signal } = request;
  const fields = [packInput(transaction), packDefaults(defaults), run, JSON.stringify(events)];
  return signal === undefined ? fields : [...fields, JSON.stringify(signal)];
}

export function unpackTypedWorkflowRequest(
  kind: TypedWorkflowRequest['kind'],
  fields: readonly unknown[],
): TypedWorkflowRequest {
  if (kind === 'changeWorkflow') {
    const [gid, json, rowsMax] = fields as readonly [string, string, number | null];
    return {
      kind,
      gid,
      change: JSON.parse(json) as ChangeWorkflow['change'],
      rowsMax: nilToUndefined(rowsMax),
    };
  }
  const [input, defaults, run, events, signal] = fields as StartFields;
  return {
    kind,
    transaction: unpackInput(input),
    defaults: unpackDefaults(defaults),
    run,
    events: JSON.parse(events) as WorkflowEvent[],
    ...(signal !== undefined && { signal: JSON.parse(signal) as Signal }),
  };
}

/** Estimates the encoded size of the request. */
export function sizeOfTypedWorkflowRequest(request: TypedWorkflowRequest): number {
  if (request.kind === 'startWorkflow') {
    const { transaction, events, signal } = request;
    return (
      (transaction.customData ?? '').length + sizeOfEvents(events) + (signal?.data.length ?? 0)
    );
  }
  const { change } = request;
  if ('signal' in change) return change.signal.data.length;
  const { events, callbacks = [] } = change.checkpoint;
  return sizeOfEvents(events) + callbacks.join().length;
}

function sizeOfEvents(events: readonly WorkflowEvent[]): number {
  let size = 0;
  for (const event of events) {
    size += EVENT_BYTES;
    for (const value of Object.values(event)) if (typeof value === 'string') size += value.length;
    const undo = 'compensation' in event ? event.compensation : undefined;
    if (undo !== undefined) size += undo.url.length + undo.payload.length;
    if ('trace' in event) size += JSON.stringify(event.trace ?? '').length;
    if (event.type === 'commit') size += event.steps.join().length;
    if (event.type === 'child') size += JSON.stringify(event.start).length;
    if ('provider' in event) size += JSON.stringify([event.provider, undo?.provider]).length;
  }
  return size;
}
