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
import { isOwnGid, lackOf } from '../commands/index.ts';
import { gidsOf, load, type OperationContext, runOperation } from '../execution/index.ts';
import { originOf } from '../state/index.ts';
import { type OperationResult, shownUrl } from '../transaction/index.ts';
import { stands } from './credentials.ts';

/** For work outside of the state, by the first word of its action. */
const BEGINNING_NEEDS: ReadonlyMap<string, Permission> = new Map([
  ['member', 'cluster:admin'],
  ['upgrade', 'cluster:admin'],
  ['raft', 'cluster:operate'],
  ['debug', 'cluster:operate'],
  ['backup', 'backup:read'],
  ['log', 'settings:write'],
  ['webhook', 'txn:operate'],
]);

const OPERATION_NEEDS: Readonly<Record<DtmOperation['kind'], Permission>> = {
  prepare: 'txn:write',
  submit: 'txn:write',
  abort: 'txn:write',
  registerBranch: 'txn:write',
  prepareWorkflow: 'txn:write',
  startWorkflow: 'txn:write',
  changeWorkflow: 'txn:write',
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

/** Says why the actor may not ask for this operation, or undefined. */
export function objectionTo(request: OperationRequest, actor: Actor): string | undefined {
  if (request.kind === 'directive') return 'an admin command is not one of the operations of dtm';
  const needed = request.asker?.isRescue === true ? 'cluster:admin' : OPERATION_NEEDS[request.kind];
  // Whether dtm's routes are open is a setting of each node.
  if (actor.method === 'anonymous' && needed !== 'cluster:admin') return undefined;
  if (gidsOf(request).every((gid) => isOwnGid(actor, gid))) return lackOf(actor, needed);
  return `${actor.name} may only use gids that begin with ${JSON.stringify(actor.gidPrefix)}`;
}

export function objectionToCommand(
  { name, input, actor }: AdminRequest,
  commands: AdminCommands,
): string | undefined {
  if (name === 'note') return objectionToNote(input, actor);
  const needed = commands.get(name)?.needs ?? null;
  return needed === null ? undefined : lackOf(actor, needed);
}

export function runIfAllowed(
  context: OperationContext,
  request: OperationRequest,
  commands: AdminCommands,
): OperationResult {
  if (request.kind === 'directive') return runCommandIfAllowed(context, request, commands);
  const { asker } = request;
  if (asker === undefined) return runOperation(context, request);
  const { actor, reason } = asker;
  if (!isValid(context, actor)) return UNAUTHENTICATED;
  const objection = objectionTo(request, actor);
  if (objection !== undefined) return { kind: 'error', code: 'FORBIDDEN', message: objection };
  const audited = auditedOf(context, request);
  if (audited === undefined) return runOperation(context, request);
  const { action, subject, look } = audited;
  const before = look();
  const result = runOperation(context, request);
  const after = look();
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
  // What has happened is recorded even if the token was revoked meanwhile.
  const isNote = request.name === 'note' && !isBeginning(request.input);
  if (!isNote && !isValid(context, request.actor)) return UNAUTHENTICATED;
  const objection = objectionToCommand(request, commands);
  if (objection !== undefined) return { kind: 'error', code: 'FORBIDDEN', message: objection };
  return runAdminCommand(context, request, commands);
}

function isValid({ state, timeMs, aheadMs = 0 }: OperationContext, actor: Actor): boolean {
  return stands(state, actor, timeMs - aheadMs);
}

/** Work outside the state, such as a membership change, is authorized by this note. */
function isBeginning(auditEvent: string): boolean {
  return (JSON.parse(auditEvent) as { readonly outcome?: string }).outcome === 'begun';
}

function objectionToNote(auditEvent: string, actor: Actor): string | undefined {
  if (!isBeginning(auditEvent)) return undefined;
  const [word = ''] = (JSON.parse(auditEvent) as AuditEvent).action.split('.');
  const needed = BEGINNING_NEEDS.get(word);
  return needed && lackOf(actor, needed);
}

interface Audited {
  readonly action: string;
  readonly subject: string;
  /** What the operation can change. If this stays the same, there is no record. */
  readonly look: () => unknown;
}

/** Undefined: it is the daily work of services. */
function auditedOf(context: OperationContext, request: DtmOperation): Audited | undefined {
  switch (request.kind) {
    case 'forceStop':
      return ofTransactions(context, 'txn.force-stop', [request.gid]);
    case 'resetNextCronTime':
      return ofTransactions(context, 'txn.retry', request.gids);
    case 'submit':
    case 'abort':
      if (request.asker?.isRescue !== true) return undefined;
      return ofTransactions(context, `quarantine.${request.kind}`, gidsOf(request));
    case 'subscribe':
    case 'unsubscribe':
      return ofTopic(context, `topic.${request.kind}`, request);
    case 'deleteTopic':
      return ofTopic(context, 'topic.delete', request);
    case 'releaseQuarantine': {
      const look = () => ({ quarantined: originOf(context.state)?.isQuarantined === true });
      return { action: 'quarantine.release', subject: 'cluster', look };
    }
    case 'prepare':
    case 'prepareWorkflow':
    case 'startWorkflow':
    case 'changeWorkflow':
    case 'registerBranch':
      return undefined;
  }
}

function ofTransactions(
  context: OperationContext,
  action: string,
  gids: readonly string[],
): Audited {
  const look = (): unknown => {
    const seen = gids.map((gid) => {
      const state = load(context, gid)?.state;
      return state && { status: state.status, dueMs: state.dueMs ?? null };
    });
    return seen.length === 1 ? seen[0] : seen;
  };
  return { action, subject: gids.join(', '), look };
}

/** A record cannot hold all subscribers, only their count and those in the request. */
function ofTopic(
  { topics }: OperationContext,
  action: string,
  { topic, url }: { readonly topic: string; readonly url?: string },
): Audited {
  const look = (): unknown => {
    const all = topics.subscribersOf(topic);
    const concerned = all?.filter((one) => url === undefined || one === url);
    return all && { subscribers: all.length, urls: concerned?.map((one) => shownUrl(one)) };
  };
  return { action, subject: topic, look };
}
