// The new payload of a repair, and the checks that keep a damaged file from reaching a service.

import { usageFailure } from '../failure.ts';
import { jsonProblemOf, readPayloadFile } from '../input-files.ts';
import { optional, text, type Values } from '../parameters.ts';
import type { Session } from '../session.ts';

export const PAYLOAD_OPTIONS = {
  payload: optional(text('text', 'New payload. It is visible to other users in the process list.')),
  payloadFile: optional(text('file', 'Read the new payload from this file.')),
};

interface Call {
  readonly gid: string;
  readonly branchId: string;
  readonly op: string;
  readonly reason: string;
}

/** Returns the payload in base64. */
export function payloadOf({
  payload,
  payloadFile,
}: Values<typeof PAYLOAD_OPTIONS>): string | undefined {
  if (payload !== undefined && payloadFile !== undefined)
    throw usageFailure('give --payload or --payload-file, but not both');
  if (payloadFile === undefined) return payload && Buffer.from(payload).toString('base64');
  const bytes = readPayloadFile(payloadFile);
  if (bytes.length > 0) return bytes.toString('base64');
  throw usageFailure(`${payloadFile} is empty. To send no payload, give --payload ""`);
}

/** A payload can be a form or binary, so only the call's present payload shows that it must be JSON. */
export async function checkReplacement(
  file: { readonly path: string; readonly base64: string },
  call: Call,
  session: Session,
): Promise<void> {
  const problem = await jsonProblemOf(Buffer.from(file.base64, 'base64').toString());
  if (problem === undefined || !(await hasJsonPayload(call, session))) return;
  throw usageFailure(
    `the call's payload is JSON, but ${file.path} is ${problem}. To send other text, give it as --payload`,
  );
}

async function hasJsonPayload(
  { gid, branchId, op, reason }: Call,
  { cluster }: Session,
): Promise<boolean> {
  const read = (fromRow: number) =>
    cluster.call('GET /v1/transactions/{gid}', { gid, payloads: true, fromRow, reason });
  for (let fromRow: number | null = 0; fromRow !== null; ) {
    const { rows, nextRow } = await read(fromRow);
    const payload = rows.find((row) => row.branchId === branchId && row.op === op)?.payload;
    if (payload !== undefined)
      return payload?.encoding === 'utf8' && (await jsonProblemOf(payload.data)) === undefined;
    fromRow = nextRow;
  }
  return false;
}
