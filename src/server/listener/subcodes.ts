// Subcodes distinguish responses with the same status, such as the reasons for a 409
// (docs/reference/errors.md). They are never sent as `assent-code`, which tells released SDKs that the
// request had no effect.
//
// Some are derived from the message, because results are part of the Raft log's format, and may
// come from a leader of an older release.

import { ENDING_TEXTS } from '../../engine/execution/index.ts';
import type { TransactionStatus } from '../../engine/transaction/index.ts';
import { type ErrorReply, type FailureReply, GID_TAKEN } from './reply.ts';

/** Codes in a response body that distinguish errors with the same status (docs/reference/errors.md). */
export const SUBCODES = [
  'NOT_FOUND',
  'GID_TAKEN',
  'ALREADY_SUCCEEDED',
  'ALREADY_ROLLED_BACK',
  'ALREADY_FAILED',
  'OTHER_WORKFLOW',
  'OTHER_CALLBACK',
  'SIGNAL_LATE',
  'SIGNAL_CONFLICT',
  'STATUS_PREPARED',
  'STATUS_SUBMITTED',
  'STATUS_SUCCEED',
  'STATUS_ABORTING',
  'STATUS_FAILED',
] as const;

export type Subcode = (typeof SUBCODES)[number];
export type SubcodeOf = (reply: FailureReply | ErrorReply) => Subcode | undefined;

const WORKFLOW_SUBCODES: readonly (readonly [RegExp, Subcode])[] = [
  [/^this (?:workflow is |is not a workflow named )/, 'OTHER_WORKFLOW'],
  [/^this workflow has another callback URL/, 'OTHER_CALLBACK'],
  [/^the workflow (?:is being rolled back|has ended as |has timed out|has closed )/, 'SIGNAL_LATE'],
  [/^the wait for the signal \S+ has timed out/, 'SIGNAL_LATE'],
  [/^the signal \S+ was sent before with /, 'SIGNAL_CONFLICT'],
];

const STATUS_SUBCODES: Readonly<Record<TransactionStatus, Subcode>> = {
  prepared: 'STATUS_PREPARED',
  submitted: 'STATUS_SUBMITTED',
  succeed: 'STATUS_SUCCEED',
  aborting: 'STATUS_ABORTING',
  failed: 'STATUS_FAILED',
};

const ENDING_SUBCODES: readonly (readonly [string, Subcode])[] = [
  [ENDING_TEXTS.succeeded, 'ALREADY_SUCCEEDED'],
  [ENDING_TEXTS['rolled-back'], 'ALREADY_ROLLED_BACK'],
  [ENDING_TEXTS.failed, 'ALREADY_FAILED'],
];

/** Ignores the message of a failure, because that can be a user's own rollback reason. */
export function subcodeOfTransaction(reply: FailureReply | ErrorReply): Subcode | undefined {
  if (reply.kind === 'failure')
    return reply.detail?.startsWith(GID_TAKEN) === true
      ? 'GID_TAKEN'
      : reply.status && STATUS_SUBCODES[reply.status];
  if (reply.code === undefined)
    return ENDING_SUBCODES.find(([text]) => reply.message.startsWith(text))?.[1];
  const isUnknown =
    reply.code === 'INVALID_REQUEST' && reply.message.startsWith('no TransGlobal with gid: ');
  return isUnknown ? 'NOT_FOUND' : undefined;
}

/**
 * Here the message can be matched: on the routes of typed workflows, it always begins
 * with text from the cluster, never from a user.
 */
export function subcodeOfWorkflow(reply: FailureReply | ErrorReply): Subcode | undefined {
  return (
    subcodeOfTransaction(reply) ?? WORKFLOW_SUBCODES.find(([form]) => form.test(reply.message))?.[1]
  );
}
