// The wire format of commands that are forwarded to the leader.

import type { Actor, Command, OperationRequest, Requester } from '../commands/index.ts';
import {
  codeOf,
  encodedRetryAtMs,
  enumValueOf,
  FormatError,
  hasResponseFields,
  nilToUndefined,
  packDefaults,
  packEvidence,
  packInput,
  packResponse,
  packVersioned,
  unpackDefaults,
  unpackInput,
  unpackVersioned,
  withPackedEvidence,
  withResponse,
} from '../state/index.ts';
import {
  type BranchResult,
  type Decision,
  extensionsLength,
  OUTCOMES,
  type PaymentEvent,
  type ProviderResult,
  type Registration,
  TRANSACTION_STATUSES,
  type TransactionInput,
  valuesLength,
} from '../transaction/index.ts';
import { packComparison, unpackComparison } from './comparison-codec.ts';
import {
  packTypedWorkflowRequest,
  sizeOfTypedWorkflowRequest,
  unpackTypedWorkflowRequest,
} from './typed-workflows/request-codec.ts';

const COMMAND_VERSION = 1;

const COMMAND_KINDS = [
  'openSession',
  'operation',
  'advance',
  'purge',
  // `compare` is never forwarded. Its code instead tags the nodes' responses to a state comparison
  // (comparison-codec.ts).
  'compare',
  'park',
  'postpone',
] as const satisfies readonly Command['kind'][];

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

const DECISIONS = [
  'aborting',
  'submitted',
  'succeed',
  'failed',
] as const satisfies readonly Decision['to'][];

export function encodeCommand(command: Command): Uint8Array {
  return packVersioned(COMMAND_VERSION, [
    codeOf(COMMAND_KINDS, command.kind),
    ...commandFields(command),
  ]);
}

function commandFields(command: Command): readonly unknown[] {
  switch (command.kind) {
    case 'openSession':
      return [command.nodeId, command.bootId];
    case 'operation': {
      const { nodeId, bootId, seq } = command.opId;
      const { requester } = command.request;
      const fields = [nodeId, bootId, seq, command.lowestOpenSeq, packRequest(command.request)];
      return requester === undefined ? fields : [...fields, JSON.stringify(requester)];
    }
    case 'advance':
      return [
        command.gid,
        codeOf(TRANSACTION_STATUSES, command.expectStatus),
        command.results.map(packResult),
        command.decision === undefined ? null : packDecision(command.decision),
        command.retries,
        ...optionalAdvanceFields(command),
      ];
    case 'park':
      return [command.gid, command.reason, command.untilMs];
    case 'postpone':
      return [command.gid, codeOf(TRANSACTION_STATUSES, command.expectStatus), command.untilMs];
    case 'purge':
      return [command.gids];
    case 'compare':
      return packComparison(command.comparison);
  }
}

/** Estimates the encoded size, counting everything whose size clients control. */
export function sizeOfCommand(command: Command): number {
  switch (command.kind) {
    case 'operation':
      return COMMAND_BYTES + sizeOfRequest(command.request);
    case 'advance':
      return command.results.reduce(
        (sum, { detail, values, provider }) =>
          sum +
          RESULT_BYTES +
          detail.length +
          valuesLength(values) +
          (provider?.response?.length ?? 0),
        COMMAND_BYTES,
      );
    case 'purge':
      return command.gids.reduce((sum, gid) => sum + gid.length, COMMAND_BYTES);
    case 'openSession':
    case 'park':
    case 'postpone':
    case 'compare':
      return COMMAND_BYTES;
  }
}

const COMMAND_BYTES = 100;
const RESULT_BYTES = 40;

function sizeOfRequest(request: OperationRequest): number {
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

/** @throws {FormatError} The command is of another version of Assent, or damaged. */
export function decodeCommand(bytes: Uint8Array): Command {
  const fields = unpackVersioned('command', COMMAND_VERSION, bytes);
  const kind = enumValueOf(COMMAND_KINDS, fields[0]);
  try {
    return readCommand(kind, fields);
  } catch (error) {
    if (error instanceof FormatError) throw error;
    throw new FormatError('DAMAGED_VALUE', `command ${kind} cannot be read`, error);
  }
}

type OperationFields = readonly [
  number,
  number,
  number,
  number,
  number,
  readonly unknown[],
  string?,
];
type AdvanceFields = readonly [
  number,
  string,
  number,
  readonly (readonly unknown[])[],
  readonly unknown[] | null,
  number,
  (readonly number[] | null)?,
  (readonly number[] | null)?,
  (readonly unknown[])?,
  string?,
];

function readCommand(kind: Command['kind'], fields: readonly unknown[]): Command {
  switch (kind) {
    case 'openSession': {
      const [, nodeId, bootId] = fields as readonly [number, number, number];
      return { kind, nodeId, bootId };
    }
    case 'operation': {
      const [, nodeId, bootId, seq, lowestOpenSeq, packed, requester] = fields as OperationFields;
      const opId = { nodeId, bootId, seq };
      const bare = unpackRequest(packed);
      const request =
        requester === undefined ? bare : { requester: JSON.parse(requester) as Requester, ...bare };
      return { kind, opId, lowestOpenSeq, request };
    }
    case 'advance': {
      const [
        ,
        gid,
        status,
        results,
        decision,
        retries,
        sendIntents,
        unsent,
        evidence,
        json = '[]',
      ] = fields as AdvanceFields;
      const providers = JSON.parse(json) as readonly (ProviderResult | null)[];
      return {
        kind,
        gid,
        expectStatus: enumValueOf(TRANSACTION_STATUSES, status),
        results: results.map((one, at) => {
          const [result, provider] = [
            withPackedEvidence(unpackResult(one), evidence?.[at]),
            providers[at],
          ];
          return provider ? { provider, ...result } : result;
        }),
        decision: decision === null ? undefined : unpackDecision(decision),
        retries,
        ...(sendIntents && unsent && { keys: { sendIntents, unsent } }),
      };
    }
    case 'park': {
      const [, gid, reason, untilMs] = fields as readonly [number, string, string, number];
      return { kind, gid, reason, untilMs };
    }
    case 'postpone': {
      const [, gid, status, untilMs] = fields as readonly [number, string, number, number];
      return { kind, gid, expectStatus: enumValueOf(TRANSACTION_STATUSES, status), untilMs };
    }
    case 'purge':
      return { kind, gids: fields[1] as readonly string[] };
    case 'compare':
      return { kind, comparison: unpackComparison(fields.slice(1)) };
  }
}

function packRequest(request: OperationRequest): readonly unknown[] {
  const kind = codeOf(REQUEST_KINDS, request.kind);
  switch (request.kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow': {
      const { workflowRun, branchCount } = request.transaction;
      const fields = [kind, packInput(request.transaction), packDefaults(request.defaults)];
      // An older leader ignores the count, and the empty run of a TCC or XA transaction.
      if (branchCount !== undefined) return [...fields, '', branchCount];
      return workflowRun === undefined ? fields : [...fields, workflowRun];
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

type InputFields = readonly [number, unknown[], unknown[], string?, number?];
type RegisterFields = readonly [number, string, string, readonly unknown[], Uint8Array, number?];
type TextFields = readonly [number, string, string, string, boolean | null];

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

function unpackRequest(fields: readonly unknown[]): OperationRequest {
  const kind = enumValueOf(REQUEST_KINDS, fields[0]);
  switch (kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow': {
      const [, input, defaults, workflowRun, branchCount] = fields as InputFields;
      let transaction = unpackInput(input);
      if (branchCount !== undefined) transaction = { branchCount, ...transaction };
      else if (workflowRun !== undefined) transaction = { workflowRun, ...transaction };
      return { kind, transaction, defaults: unpackDefaults(defaults) };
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

function packResult(result: BranchResult): readonly unknown[] {
  return [
    result.row,
    result.attempt,
    result.term,
    result.atMs,
    result.durationMs,
    codeOf(OUTCOMES, result.outcome),
    result.detail,
    encodedRetryAtMs(result),
    result.intervalMs,
    ...optionalResultFields(result),
  ];
}

/** The evidence is not in the results, where an older leader would misread the gap before it. */
function optionalAdvanceFields({
  keys,
  results,
}: Extract<Command, { readonly kind: 'advance' }>): readonly unknown[] {
  const evidence = results.map(packEvidence);
  const fields = [keys?.sendIntents, keys?.unsent, evidence];
  if (results.some(({ provider }) => provider !== undefined))
    return [...fields, JSON.stringify(results.map(({ provider }) => provider))];
  if (evidence.some((one) => one !== undefined)) return fields;
  return keys === undefined ? [] : [keys.sendIntents, keys.unsent];
}

/**
 * The first of these fields is reserved: up to version 0.5 it meant that an alert was delivered. Do
 * not reuse it.
 */
function optionalResultFields(result: BranchResult): readonly unknown[] {
  const { repairSeq, generation } = result;
  if (generation !== undefined) return [null, repairSeq ?? 0, ...packResponse(result), generation];
  // Sends 0 for a missing `repairSeq`: an older leader would mistake nil for a number, while every
  // version reads 0 as "no operator has repaired the transaction".
  if (hasResponseFields(result)) return [null, repairSeq ?? 0, ...packResponse(result)];
  return repairSeq === undefined ? [] : [null, repairSeq];
}

/** The number of fields that precede those of the service's response (`packResponse`). */
const RESULT_FIELDS = 11;

type ResultFields = readonly [
  number,
  number,
  number,
  number,
  number,
  number,
  string,
  number | null,
  number,
  (boolean | null)?,
  number?,
  unknown?,
  unknown?,
  number?,
];

function unpackResult(fields: readonly unknown[]): BranchResult {
  const [row, attempt, term, atMs, durationMs, outcome, detail, retryAtMs, intervalMs] =
    fields as ResultFields;
  const repairSeq = (fields as ResultFields)[10] ?? 0;
  const generation = (fields as ResultFields)[13];
  const bare = {
    row,
    attempt,
    term,
    atMs,
    durationMs,
    outcome: enumValueOf(OUTCOMES, outcome),
    detail,
    retryAtMs: nilToUndefined(retryAtMs),
    intervalMs,
    ...(repairSeq === 0 ? {} : { repairSeq }),
    ...(generation === undefined ? {} : { generation }),
  };
  return withResponse(bare, fields, RESULT_FIELDS);
}

function packDecision(decision: Decision): readonly unknown[] {
  const to = codeOf(DECISIONS, decision.to);
  switch (decision.to) {
    case 'aborting':
      return [to, decision.reason, decision.compensate];
    case 'failed':
      return [to, decision.reason];
    case 'submitted':
    case 'succeed':
      return [to];
  }
}

function unpackDecision(fields: readonly unknown[]): Decision {
  const to = enumValueOf(DECISIONS, fields[0]);
  switch (to) {
    case 'aborting':
      return { to, reason: fields[1] as string, compensate: fields[2] as readonly number[] };
    case 'failed':
      return { to, reason: fields[1] as string };
    case 'submitted':
    case 'succeed':
      return { to };
  }
}
