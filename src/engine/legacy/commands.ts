// Decodes the commands in Raft logs that versions 0.1 and 0.2 wrote.

import {
  enumValueOf,
  FormatError,
  nilToUndefined,
  unpackDefaults,
  unpackInput,
  unpackVersioned,
} from '../state/index.ts';
import {
  type BranchResult,
  type Decision,
  OUTCOMES,
  type Registration,
  TRANSACTION_STATUSES,
  type TransactionDefaults,
  type TransactionInput,
  type TransactionStatus,
} from '../transaction/index.ts';

export interface Creation {
  readonly kind: 'prepare' | 'submit' | 'prepareWorkflow';
  readonly input: TransactionInput;
  readonly defaults: TransactionDefaults;
}

export interface Abort {
  readonly kind: 'abort';
  readonly gid: string;
  readonly type: string;
  readonly reason: string;
}

export interface Register {
  readonly kind: 'registerBranch';
  readonly gid: string;
  readonly branchId: string;
  readonly registration: Registration;
  readonly payload: Uint8Array;
}

export type TopicRequest =
  | {
      readonly kind: 'subscribe';
      readonly topic: string;
      readonly url: string;
      readonly remark: string;
    }
  | { readonly kind: 'unsubscribe'; readonly topic: string; readonly url: string }
  | { readonly kind: 'deleteTopic'; readonly topic: string };

export type Request =
  | Creation
  | Abort
  | Register
  | TopicRequest
  | {
      readonly kind: 'forceStop';
      readonly gid: string;
      readonly by: string;
      readonly reason: string;
    }
  | {
      readonly kind: 'resetNextCronTime';
      readonly gids: readonly string[];
      readonly mustExist: boolean;
    };

export interface Operation {
  readonly kind: 'operation';
  readonly nodeId: number;
  readonly bootId: number;
  readonly seq: number;
  readonly lowestOpenSeq: number;
  readonly request: Request;
}

export interface Advance {
  readonly kind: 'advance';
  readonly gid: string;
  readonly expectStatus: TransactionStatus;
  readonly results: readonly BranchResult[];
  readonly decision: Decision | undefined;
  readonly retries: number;
}

export type Command =
  | Operation
  | Advance
  | { readonly kind: 'openSession'; readonly nodeId: number; readonly bootId: number }
  | { readonly kind: 'purge'; readonly gids: readonly string[] }
  | { readonly kind: 'digest' };

const COMMAND_VERSION = 1;
const COMMAND_KINDS = ['openSession', 'operation', 'advance', 'purge', 'digest'] as const;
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
] as const;
const REGISTRATIONS = ['tcc', 'xa', 'workflow'] as const;
const DECISIONS = ['aborting', 'submitted', 'succeed', 'failed'] as const;

type Fields = readonly unknown[];
type OperationFields = readonly [number, number, number, number, Fields];
type AdvanceFields = readonly [string, number, readonly Fields[], Fields | null, number];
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
];

/** @throws {FormatError} */
export function decodeCommand(bytes: Uint8Array): Command {
  const [code, ...fields] = unpackVersioned('command', COMMAND_VERSION, bytes);
  const kind = enumValueOf(COMMAND_KINDS, code);
  try {
    return readCommand(kind, fields);
  } catch (error) {
    if (error instanceof FormatError) throw error;
    throw new FormatError('DAMAGED_VALUE', `command ${kind} cannot be read`, error);
  }
}

function readCommand(kind: Command['kind'], fields: Fields): Command {
  switch (kind) {
    case 'openSession':
      return { kind, nodeId: fields[0] as number, bootId: fields[1] as number };
    case 'operation': {
      const [nodeId, bootId, seq, lowestOpenSeq, request] = fields as OperationFields;
      return { kind, nodeId, bootId, seq, lowestOpenSeq, request: readRequest(request) };
    }
    case 'advance': {
      const [gid, status, results, decision, retries] = fields as AdvanceFields;
      return {
        kind,
        gid,
        expectStatus: enumValueOf(TRANSACTION_STATUSES, status),
        results: results.map(readResult),
        decision: decision === null ? undefined : readDecision(decision),
        retries,
      };
    }
    case 'purge':
      return { kind, gids: fields[0] as readonly string[] };
    case 'digest':
      return { kind };
  }
}

function readRequest([code, ...fields]: Fields): Request {
  const kind = enumValueOf(REQUEST_KINDS, code);
  const [first, second, third] = fields as [string, string, string];
  switch (kind) {
    case 'prepare':
    case 'submit':
    case 'prepareWorkflow': {
      const [input, defaults] = fields as [Fields, Fields];
      return { kind, input: unpackInput(input), defaults: unpackDefaults(defaults) };
    }
    case 'abort':
      return { kind, gid: first, type: second, reason: third };
    case 'forceStop':
      return { kind, gid: first, by: second, reason: third };
    case 'resetNextCronTime':
      return { kind, gids: fields[0] as readonly string[], mustExist: fields[1] as boolean };
    case 'registerBranch': {
      const registration = readRegistration(fields[2] as Fields);
      return { kind, gid: first, branchId: second, registration, payload: fields[3] as Uint8Array };
    }
    case 'subscribe':
      return { kind, topic: first, url: second, remark: third };
    case 'unsubscribe':
      return { kind, topic: first, url: second };
    case 'deleteTopic':
      return { kind, topic: first };
  }
}

function readRegistration(fields: Fields): Registration {
  const [code, first, second] = fields as readonly [number, string, string];
  const kind = enumValueOf(REGISTRATIONS, code);
  switch (kind) {
    case 'tcc':
      return { kind, confirm: first, cancel: second };
    case 'xa':
      return { kind, url: first };
    case 'workflow':
      return { kind, op: first, status: second };
  }
}

function readResult(fields: Fields): BranchResult {
  const [row, attempt, term, atMs, durationMs, outcome, detail, retryAtMs, intervalMs] =
    fields as ResultFields;
  return {
    row,
    attempt,
    term,
    atMs,
    durationMs,
    outcome: enumValueOf(OUTCOMES, outcome),
    detail,
    retryAtMs: nilToUndefined(retryAtMs),
    intervalMs,
  };
}

function readDecision(fields: Fields): Decision {
  const [code, reason, compensate] = fields as readonly [number, string, readonly number[]];
  const to = enumValueOf(DECISIONS, code);
  switch (to) {
    case 'aborting':
      return { to, reason, compensate };
    case 'failed':
      return { to, reason };
    case 'submitted':
    case 'succeed':
      return { to };
  }
}
