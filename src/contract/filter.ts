// The fields by which transactions are chosen, for lists and for changes of many.

import { z } from 'zod';
import { text } from './endpoint.ts';

export const transactionStatus = z.enum(['prepared', 'submitted', 'aborting', 'succeed', 'failed']);
export const transactionType = z.enum(['saga', 'tcc', 'xa', 'msg', 'workflow']);
export const gid = text(1_024).min(1);

const PLAIN_ERROR_KINDS = [
  'timeout',
  'connect_timeout',
  'connection_refused',
  'connection_lost',
  'dns',
  'unreachable',
  'tls',
  'egress_denied',
  'bad_answer',
  'invalid_call',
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
  .describe(`What is in its way. It is ${ERROR_KINDS}.`);

/** All that is given must hold. */
export const filterFields = {
  statuses: z.array(transactionStatus).min(1).max(5).optional(),
  type: transactionType.optional(),
  gidPrefix: gid.optional(),
  target: text(1_024)
    .min(1)
    .optional()
    .describe('An unfinished transaction waits for a call to it. A finished one has called it.'),
  errorKind: errorKind.optional(),
  stuck: z
    .boolean()
    .optional()
    .describe('A call that it needs has failed or is not made, or it is parked.'),
  attemptsMin: z.int().min(1).optional().describe('One of its rows was called at least so often.'),
  createdFromMs: z.int().min(0).optional().describe('Created at this time or later.'),
  createdToMs: z.int().min(0).optional().describe('Created at this time or earlier.'),
};
