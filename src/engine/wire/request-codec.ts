// The wire format of the requests on durable (typed) workflows, as part of a command
// (command-codec.ts).

import type { ChangeWorkflow, StartWorkflow } from '../commands/index.ts';
import {
  nilToUndefined,
  packDefaults,
  packInput,
  unpackDefaults,
  unpackInput,
} from '../state/index.ts';
import type { WorkflowEvent } from '../transaction/index.ts';

type DurableRequest = StartWorkflow | ChangeWorkflow;

const EVENT_BYTES = 100;

/** The fields that follow the request's kind. */
export function packDurable(request: DurableRequest): readonly unknown[] {
  if (request.kind === 'changeWorkflow')
    return [request.gid, JSON.stringify(request.change), request.rowsMax];
  const { transaction, defaults, run, events } = request;
  return [packInput(transaction), packDefaults(defaults), run, JSON.stringify(events)];
}

export function unpackDurable(
  kind: DurableRequest['kind'],
  fields: readonly unknown[],
): DurableRequest {
  if (kind === 'changeWorkflow') {
    const [gid, json, rowsMax] = fields as readonly [string, string, number | null];
    return {
      kind,
      gid,
      change: JSON.parse(json) as ChangeWorkflow['change'],
      rowsMax: nilToUndefined(rowsMax),
    };
  }
  const [input, defaults, run, events] = fields as readonly [unknown[], unknown[], string, string];
  return {
    kind,
    transaction: unpackInput(input),
    defaults: unpackDefaults(defaults),
    run,
    events: JSON.parse(events) as WorkflowEvent[],
  };
}

/** Estimates the encoded size of the request. */
export function sizeOfDurable(request: DurableRequest): number {
  if (request.kind === 'startWorkflow')
    return (request.transaction.customData ?? '').length + sizeOfEvents(request.events);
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
