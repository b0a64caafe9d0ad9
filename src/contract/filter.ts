// Transaction filter fields, for lists and bulk repairs.

import { z } from 'zod';
import { text } from './endpoint.ts';

export const transactionStatus = z.enum(['prepared', 'submitted', 'aborting', 'succeed', 'failed']);
export const shownStatus = z.enum([
  ...transactionStatus.options,
  'running',
  'sleeping',
  'waiting',
  'cancelled',
  'continued',
]);
export const failureKind = z.enum([
  'failed',
  'refused',
  'exhausted',
  'cancelled',
  'timeout',
  'stopped',
]);
export const transactionType = z.enum(['saga', 'tcc', 'xa', 'msg', 'workflow']);
export const gid = text(1_024).min(1);

const LABEL = /^[A-Za-z0-9][\w./-]{0,62}(=[^,]{0,128})?$/;

export const label = z.string().regex(LABEL, 'must be like key=value, or key for any value');

const ATTEMPT_ERROR_KINDS = [
  'timeout',
  'connect_timeout',
  'connection_refused',
  'connection_lost',
  'dns',
  'unreachable',
  'tls',
  'egress_denied',
  'bad_answer',
  'no_receipt',
  'invalid_call',
  'no_access_token',
  'exception',
  'nondeterminism',
  'lease_lost',
];
/** The kinds that a worker can report. */
export const ATTEMPT_ERROR_KIND = new RegExp(`^(http_\\d{3}|${ATTEMPT_ERROR_KINDS.join('|')})$`);
const PLAIN_ERROR_KINDS = [
  ...ATTEMPT_ERROR_KINDS,
  'crashes_worker',
  'outcome_unknown',
  'payment_overdue',
  'refund_rejected',
  'ongoing',
  'refused',
  'not_called',
  'parked',
  'other',
];
const ERROR_KINDS = `like http_503 or grpc_unavailable, or one of ${PLAIN_ERROR_KINDS.join(', ')}`;

export const errorKind = z
  .string()
  .regex(
    new RegExp(`^(http_\\d{3}|grpc_[a-z_]{2,20}|${PLAIN_ERROR_KINDS.join('|')})$`),
    `must be ${ERROR_KINDS}`,
  )
  .describe(`The error that blocks the transaction, ${ERROR_KINDS}.`);

/** All given fields must match. */
export const filterFields = {
  statuses: z
    .array(shownStatus)
    .min(1)
    .max(10)
    .optional()
    .describe('Its `status` or its `shownStatus` is one of these.'),
  type: transactionType.optional(),
  gidPrefix: gid.optional(),
  name: text(128).min(1).optional().describe("The transaction's name, or the workflow's."),
  labels: z
    .array(label)
    .min(1)
    .max(16)
    .optional()
    .describe('Each is key=value, or key for any value.'),
  target: text(1_024)
    .min(1)
    .optional()
    .describe(
      'Matches unfinished transactions that wait for this target, and finished ones that called it.',
    ),
  path: text(1_024)
    .min(1)
    .optional()
    .describe('With target: only calls under this path prefix. * stands for one segment.'),
  errorKind: errorKind.optional(),
  stuck: z
    .boolean()
    .optional()
    .describe('A required call has failed or is being held, or the transaction is parked.'),
  outcome: z
    .enum(['none', 'unknown'])
    .optional()
    .describe('It has failed. With `unknown`, steps of it are done or in doubt, and not undone.'),
  failureKind: failureKind.optional().describe('It is rolling back or has failed, for this cause.'),
  failureText: text(256)
    .min(1)
    .optional()
    .describe('The reason of its failure contains this text. Needs payload:read.'),
  attemptsMin: z.int().min(1).optional().describe('At least one row has this many attempts.'),
  createdFromMs: z.int().min(0).optional().describe('Created at this time or later.'),
  createdToMs: z.int().min(0).optional().describe('Created at this time or earlier.'),
};
