// Validates a client's registerBranch request, which is a flat map of strings in every protocol.
//
// Source: docs/internals/protocol.md §1.4, §3.2, §5.10.

import { isOnlyHttp, type Registration } from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import {
  checkBytes,
  checkJsonBounds,
  type InputLimits,
  mayBeJsonRpc,
  textOf,
} from './input-limits.ts';
import {
  checkBranchId,
  checkBranchUrl,
  checkGid,
  checkPrintable,
  checkRunId,
  shownValue,
} from './validation.ts';

export interface RawRegistration {
  readonly gid: string;
  /** Selects the fields to read, and must match the stored type (docs/internals/protocol.md §12.12). */
  readonly type: string;
  readonly branchId: string;
  /**
   * The string fields: confirm, cancel (tcc); url (xa); op, status, run (workflow). `run`
   * identifies the execution that holds the workflow's lease. Absent ones are empty.
   */
  readonly texts: ReadonlyMap<string, string>;
  readonly payload: Uint8Array;
}

export interface RegistrationInput {
  readonly gid: string;
  readonly branchId: string;
  readonly registration: Registration;
  readonly payload: Uint8Array;
}

const WORKFLOW_OPS: ReadonlySet<string> = new Set(['action', 'commit', 'rollback', 'business']);

/** @throws InvalidRequestError */
export function registrationInput(raw: RawRegistration, limits: InputLimits): RegistrationInput {
  const gid = checkGid(raw.gid);
  const registration = registrationOf(raw.type, raw.texts);
  const branchId = checkBranchId(raw.branchId);
  checkBytes('data', raw.payload.length, limits.transactionBytesMax);
  const urls = urlsOf(registration);
  for (const url of urls) {
    if (url === '' || isOnlyHttp(url)) continue;
    checkPrintable(gid, 'gid');
    checkPrintable(branchId, 'branch_id');
  }
  // Applies the JSON limits if the call may use JSON-RPC, which parses the payload. The
  // transaction's protocol is unknown here.
  if (urls.some(mayBeJsonRpc)) checkJsonBounds('data', textOf(raw.payload), limits);
  return { gid, branchId, registration, payload: raw.payload };
}

function urlsOf(registration: Registration): readonly string[] {
  switch (registration.kind) {
    case 'tcc':
      return [registration.confirm, registration.cancel];
    case 'xa':
      return [registration.url];
    case 'workflow':
      return [];
  }
}

function registrationOf(type: string, texts: ReadonlyMap<string, string>): Registration {
  const text = (name: string): string => texts.get(name) ?? '';
  const url = (name: string): string => {
    checkBranchUrl(text(name), undefined, name);
    return text(name);
  };
  switch (type) {
    case 'tcc':
      return { kind: 'tcc', confirm: url('confirm'), cancel: url('cancel') };
    case 'xa':
      return { kind: 'xa', url: url('url') };
    case 'workflow':
      return workflowRegistration(text('op'), text('status'), text('run'));
    default:
      // The typo is dtm's.
      throw new InvalidRequestError(`unknow trans type: ${type.slice(0, 60)}`);
  }
}

function workflowRegistration(op: string, status: string, run: string): Registration {
  const kind = 'workflow';
  if (run === '') return { kind, op: opOf(op), status: statusOf(status) };
  checkRunId(run, 'run');
  if (op === 'renew' || op === 'release') return { kind, op, status: '', run };
  return { kind, op: opOf(op), status: statusOf(status), run };
}

function opOf(op: string): string {
  if (WORKFLOW_OPS.has(op)) return op;
  throw new InvalidRequestError(
    `op must be one of ${[...WORKFLOW_OPS].join(', ')}, got ${shownValue(op)}`,
  );
}

function statusOf(status: string): string {
  if (status === 'succeed' || status === 'failed') return status;
  throw new InvalidRequestError(`status must be succeed or failed, got ${shownValue(status)}`);
}
