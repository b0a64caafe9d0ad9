// Authorizes and audits dtm's operations on the leader. The receiving node has checked them too,
// but may have missed a revocation, or run a version with other rules.

import type { Permission } from '../../contract/index.ts';
import type { AdminCommands } from '../admin/index.ts';
import { audit, runAdminCommand } from '../admin/index.ts';
import type {
  Actor,
  AdminRequest,
  AuditEvent,
  DtmOperation,
  OperationRequest,
} from '../commands/index.ts';
import { isAllowedGid, isAllowedQueue, permissionDenial, prefixDenial } from '../commands/index.ts';
import { gidsOf, load, type OperationContext, runOperation } from '../execution/index.ts';
import { restorePointOf } from '../state/index.ts';
import { type OperationResult, plannedTime, redactedUrl } from '../transaction/index.ts';
import { hasValidCredentials } from './credentials.ts';

/**
 * The permission for work outside the replicated state, by the first word of its audit action. Such
 * work is recorded by the admin command `note`, which only writes an audit record.
 */
const NOTE_PERMISSIONS: ReadonlyMap<string, Permission> = new Map([
  ['member', 'cluster:admin'],
  ['upgrade', 'cluster:admin'],
  ['raft', 'cluster:operate'],
  ['debug', 'cluster:operate'],
  ['backup', 'backup:read'],
  ['log', 'settings:write'],
  ['webhook', 'txn:operate'],
]);

const OPERATION_PERMISSIONS: Readonly<Record<DtmOperation['kind'], Permission>> = {
  prepare: 'txn:write',
  submit: 'txn:write',
  abort: 'txn:write',
  registerBranch: 'txn:write',
  prepareWorkflow: 'txn:write',
  prepareStart: 'txn:write',
  startWorkflow: 'txn:write',
  changeWorkflow: 'txn:write',
  reportPayments: 'txn:write',
  forceStop: 'txn:operate',
  resetNextCronTime: 'txn:operate',
  subscribe: 'topic:write',
  unsubscribe: 'topic:write',
  deleteTopic: 'topic:write',
  releaseQuarantine: 'cluster:admin',
};

const UNAUTHENTICATED: OperationResult = {
  kind: 'error',
  code: 'UNAUTHENTICATED',
  message: 'the credentials have expired or were revoked',
};

/** Why the actor may not request this operation, or undefined. */
export function denialOfOperation(request: OperationRequest, actor: Actor): string | undefined {
  // `directive` is the wire name of an admin command. `isRescue` marks an operator's submit or
  // abort on behalf of a service, while a cluster restored from a backup is in quarantine.
  if (request.kind === 'directive') return 'an admin command is not one of the operations of dtm';
  const needed =
    request.requester?.isRescue === true ? 'cluster:admin' : OPERATION_PERMISSIONS[request.kind];
  // Anonymous requests pass, because each node's own settings decide whether it accepts them.
  if (actor.method === 'anonymous' && needed !== 'cluster:admin') return undefined;
  if (!gidsOf(request).every((gid) => isAllowedGid(actor, gid))) return prefixDenial(actor, 'gids');
  const hasOwnQueues =
    (!('transaction' in request) || isAllowedQueue(actor, request.transaction.queryPrepared)) &&
    (request.kind !== 'prepareStart' || isAllowedQueue(actor, request.start.queryPrepared));
  return hasOwnQueues ? permissionDenial(actor, needed) : prefixDenial(actor, 'queues');
}

export function denialOfCommand(
  { name, input, actor }: AdminRequest,
  commands: AdminCommands,
): string | undefined {
  if (name === 'note') return denialOfNote(input, actor);
  const needed = commands.get(name)?.needs ?? null;
  return needed === null ? undefined : permissionDenial(actor, needed);
}

export function runIfAllowed(
  context: OperationContext,
  request: OperationRequest,
  commands: AdminCommands,
): OperationResult {
  if (request.kind === 'directive') return runCommandIfAllowed(context, request, commands);
  const { requester } = request;
  if (requester === undefined) return runOperation(context, request);
  const { actor, reason } = requester;
  if (!isAuthenticated(context, actor)) return UNAUTHENTICATED;
  const denial = denialOfOperation(request, actor);
  if (denial !== undefined) return { kind: 'error', code: 'FORBIDDEN', message: denial };
  const audited = auditProbeOf(context, request);
  if (audited === undefined) return runOperation(context, request);
  const { action, subject, snapshot } = audited;
  const before = snapshot();
  const result = runOperation(context, request);
  const after = snapshot();
  if (JSON.stringify(before) !== JSON.stringify(after)) {
    audit({ ...context, actor, reason }, { action, subject, before, after });
  }
  return result;
}

function runCommandIfAllowed(
  context: OperationContext,
  request: AdminRequest,
  commands: AdminCommands,
): OperationResult {
  // A note on work that is already done is recorded even if the token was revoked meanwhile.
  const isAfterTheFactNote = request.name === 'note' && !announcesWork(request.input);
  if (!isAfterTheFactNote && !isAuthenticated(context, request.actor)) return UNAUTHENTICATED;
  const denial = denialOfCommand(request, commands);
  if (denial !== undefined) return { kind: 'error', code: 'FORBIDDEN', message: denial };
  return runAdminCommand(context, request, commands);
}

function isAuthenticated(
  { state, timeMs, aheadOfWallMs = 0 }: OperationContext,
  actor: Actor,
): boolean {
  return hasValidCredentials(state, actor, timeMs - aheadOfWallMs);
}

/**
 * Whether the audit note announces work outside the state, such as a membership change. Such a note
 * also authorizes that work.
 */
function announcesWork(auditEvent: string): boolean {
  return (JSON.parse(auditEvent) as { readonly outcome?: string }).outcome === 'begun';
}

function denialOfNote(auditEvent: string, actor: Actor): string | undefined {
  if (!announcesWork(auditEvent)) return undefined;
  const [word = ''] = (JSON.parse(auditEvent) as AuditEvent).action.split('.');
  const needed = NOTE_PERMISSIONS.get(word);
  return needed && permissionDenial(actor, needed);
}

interface AuditProbe {
  readonly action: string;
  readonly subject: string;
  /** Reads what the operation can change. If this stays the same, no audit record is written. */
  readonly snapshot: () => unknown;
}

/** Undefined: the operation is a service's routine request, which is not audited. */
function auditProbeOf(context: OperationContext, request: DtmOperation): AuditProbe | undefined {
  switch (request.kind) {
    case 'forceStop':
      return transactionsProbe(context, 'txn.force-stop', [request.gid]);
    case 'resetNextCronTime':
      return transactionsProbe(context, 'txn.retry', request.gids);
    case 'submit':
    case 'abort':
      if (request.requester?.isRescue !== true) return undefined;
      return transactionsProbe(context, `quarantine.${request.kind}`, gidsOf(request));
    case 'subscribe':
    case 'unsubscribe':
      return topicProbe(context, `topic.${request.kind}`, request);
    case 'deleteTopic':
      return topicProbe(context, 'topic.delete', request);
    case 'releaseQuarantine': {
      const snapshot = () => ({
        quarantined: restorePointOf(context.state)?.isQuarantined === true,
      });
      return { action: 'quarantine.release', subject: 'cluster', snapshot };
    }
    case 'prepare':
    case 'prepareWorkflow':
    case 'prepareStart':
    case 'startWorkflow':
    case 'changeWorkflow':
    case 'reportPayments':
    case 'registerBranch':
      return undefined;
  }
}

function transactionsProbe(
  context: OperationContext,
  action: string,
  gids: readonly string[],
): AuditProbe {
  const snapshot = (): unknown => {
    const seen = gids.map((gid) => {
      const state = load(context, gid)?.state;
      return state && { status: state.status, dueMs: plannedTime(state.dueMs) ?? null };
    });
    return seen.length === 1 ? seen[0] : seen;
  };
  return { action, subject: gids.join(', '), snapshot };
}

/** An audit record is too small for all subscribers: it has their count and the affected URLs. */
function topicProbe(
  { topics }: OperationContext,
  action: string,
  { topic, url }: { readonly topic: string; readonly url?: string },
): AuditProbe {
  const snapshot = (): unknown => {
    const all = topics.subscribersOf(topic);
    const matching = all?.filter((one) => url === undefined || one === url);
    return all && { subscribers: all.length, urls: matching?.map((one) => redactedUrl(one)) };
  };
  return { action, subject: topic, snapshot };
}
