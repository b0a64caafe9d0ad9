// Validates the URL, payload or headers with which an operator corrects or adds a branch, by the
// rules for a new transaction.

import type { Correction } from '../../engine/commands/index.ts';
import {
  isJsonPayload,
  type Registration,
  scanJson,
  type Transaction,
} from '../../engine/transaction/index.ts';
import type { Egress } from '../egress/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { checkRegistrationAllowed } from './allowed-urls.ts';
import { checkBytes, type InputLimits, mayBeJsonRpc, textOf } from './input-limits.ts';
import { registrationInput } from './registration-input.ts';
import { checkBranchHeaders, checkBranchUrl, checkCallbackUrl } from './validation.ts';

/** Lower than a transaction's limit, because admin commands get no backpressure for their size. */
const PAYLOAD_BYTES_MAX = 1024 * 1024;

/** @throws InvalidRequestError */
export function checkCorrection(
  { url, payloadBase64, branchId, op }: Correction,
  { definition }: Transaction,
  limits: InputLimits,
): void {
  if (url === undefined && payloadBase64 === undefined)
    throw new InvalidRequestError('url or payloadBase64 must be given');
  if (url === '')
    throw new InvalidRequestError(
      'url must not be empty; to do without the call, resolve the branch',
    );
  if (url !== undefined) checkNewUrl(url, op, definition);
  if (payloadBase64 === undefined) return;
  const payload = payloadOf(payloadBase64, limits);
  const isJsonRpc =
    definition.protocol === 'json-rpc' &&
    definition.branches.some((row) => row.branchId === branchId && mayBeJsonRpc(row.url));
  if (!isJsonRpc) return;
  const excess = scanJson(textOf(payload), limits);
  if (excess !== undefined) throw new InvalidRequestError(`the payload has ${excess}`);
  if (!isJsonPayload(payload))
    throw new InvalidRequestError('the payload must be JSON to be sent by JSON-RPC');
}

/** A typed workflow's callback and a message's check-back may move to a queue. */
function checkNewUrl(url: string, op: string, { protocol }: Transaction['definition']): void {
  if (op !== 'resume' && op !== 'msg') checkBranchUrl(url, protocol, 'url');
  else checkCallbackUrl(url, { type: op === 'msg' ? op : 'workflow', protocol }, 'url');
}

/** Null removes a header. Errors never quote a header's value. @throws InvalidRequestError */
export function checkHeaderChanges(
  changes: Readonly<Record<string, string | null>>,
  protocol: Transaction['definition']['protocol'],
): void {
  const names = Object.keys(changes);
  if (names.length === 0) throw new InvalidRequestError('headers must not be empty');
  if (new Set(names.map((name) => name.toLowerCase())).size < names.length)
    throw new InvalidRequestError('headers must not have a name twice');
  // A removed header gets a placeholder value, because an empty Host would be invalid.
  const raw = new Map(names.map((name) => [name, changes[name] ?? 'none']));
  let kept: Readonly<Record<string, string>>;
  try {
    kept = checkBranchHeaders(raw, protocol, 'headers');
  } catch (error) {
    if (!(error instanceof InvalidRequestError)) throw error;
    throw new InvalidRequestError(error.message.replace(/, got (?!\d+$).*/s, ''));
  }
  const reserved = names.find((name) => /^assent-/i.test(name) || !Object.hasOwn(kept, name));
  if (reserved !== undefined)
    throw new InvalidRequestError(`headers must not have ${reserved}, which is reserved`);
}

function payloadOf(payloadBase64: string, limits: InputLimits): Uint8Array {
  const payload = Buffer.from(payloadBase64, 'base64');
  if (payload.toString('base64') !== payloadBase64) {
    throw new InvalidRequestError('payloadBase64 must be base64 with padding, on one line');
  }
  checkBytes(
    'the payload',
    payload.length,
    Math.min(PAYLOAD_BYTES_MAX, limits.transactionBytesMax),
  );
  return payload;
}

type Texts<Name extends string> = Readonly<Partial<Record<Name, string | undefined>>>;

/**
 * Validates a TCC or XA branch that an operator adds because its registration was lost in a
 * restore. @throws InvalidRequestError
 */
export function lostRegistration(
  raw: { readonly gid: string; readonly branchId: string } & Texts<
    'confirm' | 'cancel' | 'url' | 'payloadBase64'
  >,
  egress: Egress,
  limits: InputLimits,
): Registration {
  const { gid, branchId, confirm = '', cancel = '', url = '', payloadBase64 = '' } = raw;
  if (url === '' ? confirm === '' || cancel === '' : confirm + cancel !== '')
    throw new InvalidRequestError(
      'give confirm and cancel for a TCC, or url for an XA transaction',
    );
  const texts = new Map(Object.entries({ confirm, cancel, url }));
  const payload = payloadOf(payloadBase64, limits);
  const { registration } = registrationInput(
    { gid, branchId, type: url === '' ? 'tcc' : 'xa', texts, payload },
    limits,
  );
  checkRegistrationAllowed(egress, registration);
  return registration;
}
