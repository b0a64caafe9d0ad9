// A point is where the test kit can inject a failure: a call to a service, a workflow step that
// runs local code, or a request that changes a transaction. This file says which failures a real
// system can have at each. Pure.

import { jsonOf } from '../../client/coordinator/http-response.ts';
import type { CodeStep } from '../../client/core/clock.ts';
import type { WorkItem } from '../../client/queues/wire.ts';
import type { WorkflowEvent } from '../../client/typed-workflows/wire-types.ts';
import { branchRefOf, CLUSTER_URL, type SentRequest } from '../messages.ts';
import type { ServedProvider } from '../network.ts';
import { isQueueRequest } from '../polls.ts';
import type { FailureKind } from '../types.ts';

/** A call, workflow callback, code step or cluster request at which a failure can be injected. */
export interface Operation {
  readonly kind: 'call' | 'callback' | 'step' | 'request';
  readonly from: SentRequest['from'];
  readonly url: string;
  readonly gid: string;
  readonly transactionType: string;
  readonly branchId: string;
  /** The branch's op, or the route of a request. */
  readonly op: string;
  readonly body: string;
  /** Present if the call goes to a fake payment provider and may change something there. */
  readonly provider?: ServedProvider | undefined;
}

/** The state of the test run, which decides which failures are possible. */
export interface RunState {
  /**
   * A copy of this call has reached its service, which would respond to a repeat in the same way.
   */
  readonly wasServed: boolean;
  /** A call that its caller gave up on has yet to arrive. */
  readonly hasLateCall: boolean;
  readonly hasConcurrentCall: boolean;
  readonly canCrash: boolean;
  /** Everything can be paused until the provider's idempotency keys have expired. */
  readonly canPause: boolean;
  /** The operation belongs to a typed workflow whose outcome is open. */
  readonly canCancel: boolean;
}

/** The branch id under which a workflow's callback is made, and its lease is renewed. */
const CALLBACK_BRANCH = '00';

export function operationOfStep({ gid, branchId, op }: CodeStep): Operation {
  const transactionType = 'workflow';
  return { kind: 'step', from: 'program', url: '', gid, transactionType, branchId, op, body: '' };
}

/** A queue carries a callback or a check-back in the response to a poll. */
export function operationOfWork(poll: SentRequest, { gid, workflow }: WorkItem): Operation {
  const url = `queue:${String(jsonOf(String(poll.body))?.['queue'])}`;
  const [transactionType, op] = workflow === undefined ? ['msg', 'msg'] : ['workflow', workflow];
  const branchId = CALLBACK_BRANCH;
  return { kind: 'callback', from: 'cluster', url, gid, transactionType, branchId, op, body: '' };
}

export function isQueued({ kind, url }: Operation): boolean {
  return kind === 'callback' && url.startsWith('queue:');
}

/** Undefined for reads and heartbeats, whose failures change nothing for the application. */
export function operationOf(
  sent: SentRequest,
  provider: ServedProvider | undefined,
): Operation | undefined {
  const { from, method, url, body: bytes } = sent;
  const body = bytes?.toString() ?? '';
  const shared = { from, url: url.origin + url.pathname, body };
  if (url.origin !== CLUSTER_URL || from === 'cluster') {
    const { gid, transactionType, branchId, op } = branchRefOf(sent);
    const isCallback =
      from === 'cluster' && transactionType === 'workflow' && branchId === CALLBACK_BRANCH;
    const kind = isCallback ? 'callback' : 'call';
    const changed = method === 'GET' || isCallback ? undefined : provider;
    return { ...shared, kind, gid, transactionType, branchId, op, provider: changed };
  }
  const fields = jsonOf(body) ?? {};
  const text = (name: string): string => (typeof fields[name] === 'string' ? fields[name] : '');
  const op = url.pathname.slice(url.pathname.lastIndexOf('/') + 1);
  const { events } = fields;
  const isHeartbeat =
    (op === 'checkpointWorkflow' && Array.isArray(events) && events.length === 0) ||
    (op === 'registerBranch' && text('branch_id') === CALLBACK_BRANCH);
  if (method !== 'POST' || isHeartbeat || isQueueRequest(sent)) return undefined;
  const transactionType = text('trans_type');
  return { ...shared, kind: 'request', gid: text('gid'), transactionType, branchId: '', op };
}

/** Signals and cancellations come from outside the application that runs the workflow. */
export function isExternal({ kind, op, transactionType }: Operation): boolean {
  if (kind !== 'request') return false;
  if (op === 'abort') return transactionType === 'workflow';
  return op === 'signalWorkflow' || op === 'tryCancelWorkflow';
}

/** Whether the request only records progress. A report mentions it only if it fails. */
export function isBookkeeping({ kind, op }: Operation): boolean {
  return kind === 'request' && (op === 'checkpointWorkflow' || op === 'registerBranch');
}

/** Whether it is a request of a typed workflow with an event of one of these types. */
export function hasEvent({ kind, body }: Operation, ...types: WorkflowEvent['type'][]): boolean {
  const events = kind === 'request' ? jsonOf(body)?.['events'] : undefined;
  const typeOf = ({ type }: { readonly type: string }): string => type.replace(/^timed_/, '');
  return (
    Array.isArray(events) && events.map(typeOf).some((type) => types.some((one) => one === type))
  );
}

/** Whether the request records code that has already run, which its loss would repeat. */
function recordsCompletedWork(operation: Operation): boolean {
  const { kind, op } = operation;
  if (op === 'checkpointWorkflow')
    return hasEvent(operation, 'result', 'complete', 'continue', 'fail');
  return kind === 'request' && (op === 'submit' || op === 'abort');
}

function failuresOfProvider(
  isProviderCall: boolean,
  { wasServed, canPause }: RunState,
): Record<'slow' | 'server-error' | 'key-expiry', boolean> {
  return {
    slow: isProviderCall && !wasServed,
    'server-error': isProviderCall,
    'key-expiry': isProviderCall && canPause,
  };
}

/** The failures that are possible at this point, the simplest first. */
export function failuresAt(operation: Operation, now: RunState): readonly FailureKind[] {
  const { kind, from, transactionType, op } = operation;
  const isForward = op === 'action' || op === 'try';
  const isCall = kind === 'call';
  const isProviderCall = operation.provider !== undefined;
  const isWork = isCall || kind === 'step';
  // A TCC try is called by the application, which does not retry it.
  const isRetried = from === 'cluster' || transactionType === 'workflow';
  const crashes = from === 'program' && now.canCrash && !isExternal(operation);
  const beginsWait = hasEvent(operation, 'suspend') && !hasEvent(operation, 'fail');
  // types.ts describes each kind.
  const possible: Record<FailureKind, boolean> = {
    // A request to the cluster loses its response only through `leader-crash`.
    'lost-response': kind !== 'request',
    'lost-request': isWork,
    // The injector tries it only where it has seen a barrier commit.
    'failed-commit': isWork,
    // The receiver of a two-phase message cannot reject it.
    refusal: isWork && isForward && transactionType !== 'msg' && !now.wasServed,
    'program-crash': crashes,
    'early-program-crash': crashes && recordsCompletedWork(operation),
    'leader-crash': from === 'cluster' || kind === 'request',
    late: isCall,
    // At a provider, the idempotency key makes this the same as `slow`.
    concurrent: isCall && !isProviderCall,
    ...failuresOfProvider(isProviderCall, now),
    arrival: isWork && now.hasLateCall,
    overtaken: now.hasConcurrentCall,
    outage: kind === 'callback' || (isWork && isForward && isRetried),
    cancel: now.canCancel && ((isWork && isForward) || beginsWait),
  };
  return (Object.keys(possible) as FailureKind[]).filter((failure) => possible[failure]);
}
