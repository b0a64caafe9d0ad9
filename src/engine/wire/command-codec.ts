// The wire format of commands that are forwarded to the leader.

import type { Command, Requester } from '../commands/index.ts';
import {
  codeOf,
  enumValueOf,
  FormatError,
  hasResponseFields,
  nilToUndefined,
  packEvidence,
  packResponse,
  packVersioned,
  unpackVersioned,
  withPackedEvidence,
  withResponse,
} from '../state/index.ts';
import {
  type BranchResult,
  type Decision,
  OUTCOMES,
  type ProviderResult,
  TRANSACTION_STATUSES,
  valuesLength,
} from '../transaction/index.ts';
import { packComparison, unpackComparison } from './comparison-codec.ts';
import { packRequest, sizeOfRequest, unpackRequest } from './request-codec.ts';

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
      return [
        command.gid,
        codeOf(TRANSACTION_STATUSES, command.expectStatus),
        command.untilMs,
        ...(command.isPaused ? [true] : []),
      ];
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
      const expectStatus = enumValueOf(TRANSACTION_STATUSES, status);
      return { kind, gid, expectStatus, untilMs, ...(fields[4] === true && { isPaused: true }) };
    }
    case 'purge':
      return { kind, gids: fields[1] as readonly string[] };
    case 'compare':
      return { kind, comparison: unpackComparison(fields.slice(1)) };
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
    result.retryAtMs,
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
