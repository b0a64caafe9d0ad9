// All directives by their names, and how one is executed.
//
// A directive travels as an operation, so it is executed once, whatever becomes of leaders. Its input and its
// answer travel as JSON. The input has been checked by the node at which the request arrived.

import { purgeArchived, recordSafekeeping } from '../../../features/archive/commands.ts';
import { advanceJob, startJob, stopJob } from '../../../features/jobs/commands.ts';
import {
  addWebhook,
  recordDeliveries,
  removeWebhook,
  rotateWebhook,
  settleDeadLetters,
  sweepOutbox,
} from '../../../features/webhooks/commands.ts';
import type { OperationResult } from '../../transaction/index.ts';
import type { DirectiveContext, OperationContext } from '../creation.ts';
import type { DirectiveRequest } from '../types.ts';
import { recordAlerts } from './alerts.ts';
import { audit, note } from './audit.ts';
import { changeToken, logIn, logOut, revokeLogin } from './credentials.ts';
import { discardTransaction } from './discard.ts';
import { holdInherited, repairTransaction } from './repairs.ts';
import { changeSettings } from './settings.ts';
import { changeTarget, recordReaches } from './targets.ts';
import { type DirectiveOutcome, refuse } from './types.ts';

type Run = (context: DirectiveContext, input: never) => DirectiveOutcome<unknown>;

const DIRECTIVES = {
  changeSettings,
  changeToken,
  logIn,
  logOut,
  revokeLogin,
  changeTarget,
  addWebhook,
  rotateWebhook,
  removeWebhook,
  settleDeadLetters,
  recordDeliveries,
  sweepOutbox,
  note,
  repairTransaction,
  discardTransaction,
  holdInherited,
  startJob,
  advanceJob,
  stopJob,
  purgeArchived,
  recordSafekeeping,
  recordAlerts,
  recordReaches,
} as const satisfies Readonly<Record<string, Run>>;

export type DirectiveName = keyof typeof DIRECTIVES;
export type DirectiveInput<N extends DirectiveName> = Parameters<(typeof DIRECTIVES)[N]>[1];
export type DirectiveAnswer<N extends DirectiveName> = Extract<
  ReturnType<(typeof DIRECTIVES)[N]>,
  { readonly kind: 'done' }
>['answer'];

/** A session keeps the length of a result in two bytes. */
const ANSWER_BYTES_MAX = 32 * 1_024;
const encoder = new TextEncoder();

export function runDirective(
  operation: OperationContext,
  { name, input, actor, reason }: DirectiveRequest,
): OperationResult {
  const context = { ...operation, actor, reason };
  const run: Run | undefined = Object.hasOwn(DIRECTIVES, name)
    ? DIRECTIVES[name as DirectiveName]
    : undefined;
  const outcome =
    run?.(context, JSON.parse(input) as never) ??
    refuse('NOT_POSSIBLE', 'the version of the leader does not know this request');
  if (outcome.kind === 'refused') {
    return { kind: 'error', code: outcome.code, message: outcome.message.slice(0, 2_048) };
  }
  const answer = JSON.stringify({ index: context.index, answer: outcome.answer });
  if (encoder.encode(answer).length > ANSWER_BYTES_MAX) {
    throw new Error(`the answer of the directive ${name} is too long`);
  }
  if (outcome.deed !== undefined) audit(context, outcome.deed);
  return { kind: 'success', gid: '', status: 'succeed', count: 0, waitResult: false, answer };
}
