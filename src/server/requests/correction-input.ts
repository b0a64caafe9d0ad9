// The URL and the payload with which an operator corrects a branch, checked as those of a new transaction are.

import { type Correction, isJsonPayload, scanJson, type Transaction } from '../../engine/index.ts';
import { InvalidRequestError } from './errors.ts';
import { checkBytes, type InputLimits, mayBeJsonRpc, textOf } from './input-limits.ts';
import { checkBranchUrl } from './validation.ts';

/** A directive is not held back as a large new transaction is, so it must be smaller. */
const PAYLOAD_BYTES_MAX = 1024 * 1024;

/** @throws InvalidRequestError */
export function checkCorrection(
  { url, payloadBase64, branchId }: Correction,
  { definition }: Transaction,
  limits: InputLimits,
): void {
  if (url === undefined && payloadBase64 === undefined)
    throw new InvalidRequestError('url or payloadBase64 must be given');
  if (url === '')
    throw new InvalidRequestError(
      'url must not be empty; to do without the call, resolve the branch',
    );
  if (url !== undefined) checkBranchUrl(url, definition.protocol, 'url');
  if (payloadBase64 === undefined) return;
  const payload = Buffer.from(payloadBase64, 'base64');
  if (payload.toString('base64') !== payloadBase64) {
    throw new InvalidRequestError('payloadBase64 must be base64 with padding, on one line');
  }
  checkBytes(
    'the payload',
    payload.length,
    Math.min(PAYLOAD_BYTES_MAX, limits.transactionBytesMax),
  );
  const isParsed =
    definition.protocol === 'json-rpc' &&
    definition.branches.some((row) => row.branchId === branchId && mayBeJsonRpc(row.url));
  if (!isParsed) return;
  const excess = scanJson(textOf(payload), limits);
  if (excess !== undefined) throw new InvalidRequestError(`the payload has ${excess}`);
  if (!isJsonPayload(payload))
    throw new InvalidRequestError('the payload must be JSON to be sent by JSON-RPC');
}
