// The wire format of a client's request, as a part of a forwarded command (command-codec.ts).

import type { Actor, OperationRequest } from '../commands/index.ts';
import {
  codeOf,
  enumValueOf,
  packDefaults,
  packInput,
  unpackDefaults,
  unpackInput,
} from '../state/index.ts';
import {
  extensionsLength,
  type PaymentEvent,
  type Registration,
  type TransactionInput,
} from '../transaction/index.ts';
import {
  packTypedWorkflowRequest,
  sizeOfTypedWorkflowRequest,
  unpackTypedWorkflowRequest,
} from './typed-workflows/request-codec.ts';

const REQUEST_KINDS = [
  'prepare',
  'submit',
  'abort',
  'forceStop',
  'resetNextCronTime',
  'registerBranch',
  'prepareWorkflow',
  'subscribe',
  'unsubscribe',
  'deleteTopic',
  'releaseQuarantine',
  'directive',
  'startWorkflow',
  'changeWorkflow',
  'prepareStart',
  'reportPayments',
] as const satisfies readonly OperationRequest['kind'][];

const REGISTRATIONS = ['tcc', 'xa', 'workflow'] as const satisfies readonly Registration['kind'][];

export function packRequest(request: OperationRequest): readonly unknown[] {
  const kind = codeOf(REQUEST_KINDS, request.kind);
  switch (request.kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow': {
      const { transaction, defaults } = request;
      return [kind, packInput(transaction), packDefaults(defaults), ...runFields(transaction)];
    }
    case 'prepareStart': {
      const { transaction, defaults, start } = request;
      return [kind, packInput(transaction), packDefaults(defaults), packInput(start)];
    }
    case 'startWorkflow':
    case 'changeWorkflow':
      return [kind, ...packTypedWorkflowRequest(request)];
    case 'abort': {
      const fields = [kind, request.gid, request.type, request.rollbackReason, request.strict];
      return request.isAllOrNothing ? [...fields, true] : fields;
    }
    case 'forceStop':
      return [kind, request.gid, request.by, request.reason, request.strict];
    case 'registerBranch': {
      const { gid, branchId, registration, payload, rowsMax } = request;
      const fields = [kind, gid, branchId, packRegistration(registration), payload];
      return rowsMax === undefined ? fields : [...fields, rowsMax];
    }
    case 'subscribe':
      return [kind, request.topic, request.url, request.remark];
    case 'unsubscribe':
      return [kind, request.topic, request.url];
    case 'deleteTopic':
      return [kind, request.topic];
    case 'reportPayments':
      return [kind, request.provider, JSON.stringify(request.events)];
    case 'releaseQuarantine':
      return [kind];
    case 'directive':
      return [kind, request.name, request.input, JSON.stringify(request.actor), request.reason];
    case 'resetNextCronTime':
      return [kind, request.gids, request.mustExist];
  }
}

function runFields({ workflowRun, branchCount }: TransactionInput): readonly unknown[] {
  // An older leader ignores the count, and the empty run of a TCC or XA transaction.
  if (branchCount !== undefined) return ['', branchCount];
  return workflowRun === undefined ? [] : [workflowRun];
}

type InputFields = readonly [number, unknown[], unknown[], string?, number?];
type RegisterFields = readonly [number, string, string, readonly unknown[], Uint8Array, number?];
type TextFields = readonly [number, string, string, string, boolean | null];

function unpackTransaction([, input, , workflowRun, branchCount]: InputFields): TransactionInput {
  const transaction = unpackInput(input);
  if (branchCount !== undefined) return { branchCount, ...transaction };
  return workflowRun === undefined ? transaction : { workflowRun, ...transaction };
}

function unpackAbort(fields: readonly unknown[]): OperationRequest {
  const [, gid, type, rollbackReason, strict] = fields as TextFields;
  return {
    kind: 'abort',
    gid,
    type,
    rollbackReason,
    ...(strict !== null && { strict }),
    ...(fields[5] === true && { isAllOrNothing: true }),
  };
}

function unpackPrepareStart(fields: readonly unknown[]): OperationRequest {
  const [, message, defaults, start] = fields as readonly [number, unknown[], unknown[], unknown[]];
  return {
    kind: 'prepareStart',
    transaction: unpackInput(message),
    start: unpackInput(start),
    defaults: unpackDefaults(defaults),
  };
}

export function unpackRequest(fields: readonly unknown[]): OperationRequest {
  const kind = enumValueOf(REQUEST_KINDS, fields[0]);
  switch (kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow': {
      const defaults = unpackDefaults((fields as InputFields)[2]);
      return { kind, transaction: unpackTransaction(fields as InputFields), defaults };
    }
    case 'prepareStart':
      return unpackPrepareStart(fields);
    case 'startWorkflow':
    case 'changeWorkflow':
      return unpackTypedWorkflowRequest(kind, fields.slice(1));
    case 'abort':
      return unpackAbort(fields);
    case 'forceStop': {
      const [, gid, by, reason, strict] = fields as TextFields;
      return { kind, gid, by, reason, ...(strict === null ? {} : { strict }) };
    }
    case 'registerBranch': {
      const [, gid, branchId, registration, payload, rowsMax] = fields as RegisterFields;
      const bound = rowsMax === undefined ? {} : { rowsMax };
      return {
        kind,
        gid,
        branchId,
        registration: unpackRegistration(registration),
        payload,
        ...bound,
      };
    }
    case 'subscribe': {
      const [, topic, url, remark] = fields as readonly [number, string, string, string];
      return { kind, topic, url, remark };
    }
    case 'unsubscribe': {
      const [, topic, url] = fields as readonly [number, string, string];
      return { kind, topic, url };
    }
    case 'deleteTopic':
      return { kind, topic: fields[1] as string };
    case 'reportPayments': {
      const [, provider, events] = fields as readonly [number, string, string];
      return { kind, provider, events: JSON.parse(events) as PaymentEvent[] };
    }
    case 'releaseQuarantine':
      return { kind };
    case 'directive': {
      const [, name, input, actor, reason] = fields as readonly [
        number,
        string,
        string,
        string,
        string,
      ];
      return { kind, name, input, actor: JSON.parse(actor) as Actor, reason };
    }
    case 'resetNextCronTime': {
      const [, gids, mustExist] = fields as readonly [number, readonly string[], boolean];
      return { kind, gids, mustExist };
    }
  }
}

function packRegistration(registration: Registration): readonly unknown[] {
  const kind = codeOf(REGISTRATIONS, registration.kind);
  switch (registration.kind) {
    case 'tcc':
      return [kind, registration.confirm, registration.cancel];
    case 'xa':
      return [kind, registration.url];
    case 'workflow': {
      const { op, status, run } = registration;
      return run === undefined ? [kind, op, status] : [kind, op, status, run];
    }
  }
}

function unpackRegistration(fields: readonly unknown[]): Registration {
  const kind = enumValueOf(REGISTRATIONS, fields[0]);
  const [, first, second, run] = fields as readonly [number, string, string, string?];
  switch (kind) {
    case 'tcc':
      return { kind, confirm: first, cancel: second };
    case 'xa':
      return { kind, url: first };
    case 'workflow':
      return { kind, op: first, status: second, ...(run === undefined ? {} : { run }) };
  }
}

export function sizeOfRequest(request: OperationRequest): number {
  switch (request.kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow':
      return sizeOfInput(request.transaction);
    case 'prepareStart':
      return sizeOfInput(request.transaction) + sizeOfInput(request.start);
    case 'startWorkflow':
    case 'changeWorkflow':
      return sizeOfTypedWorkflowRequest(request);
    case 'registerBranch':
      return request.payload.length + request.branchId.length;
    case 'resetNextCronTime':
      return request.gids.reduce((sum, gid) => sum + gid.length, 0);
    case 'directive':
      return request.input.length;
    case 'reportPayments':
      return request.events.reduce((sum, { id, type }) => sum + id.length + type.length, 0);
    case 'abort':
    case 'forceStop':
    case 'subscribe':
    case 'unsubscribe':
    case 'deleteTopic':
    case 'releaseQuarantine':
      return 0;
  }
}

function sizeOfInput(input: TransactionInput): number {
  const { payloads = [], steps = [], customData = '' } = input;
  let size = customData.length + extensionsLength(input.options);
  for (const payload of payloads) size += payload.length;
  for (const { action, compensate } of steps) size += action.length + compensate.length;
  return size;
}
