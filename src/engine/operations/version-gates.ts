// The features of requests that need a cluster version, because an older leader would ignore them.

import type { OperationRequest } from '../commands/index.ts';
import {
  ADDED_COMPENSATION_VERSION,
  ALL_OR_NOTHING_TIMEOUT_VERSION,
  ALL_OR_NOTHING_VERSION,
  AUTHORING_VERSION,
  COMMIT_POINT_VERSION,
  CONCURRENCY_KEYS_VERSION,
  DEFAULTS_VERSION,
  EVIDENCE_VERSION,
  FROZEN,
  isPivotEvent,
  LONG_WORKFLOWS_VERSION,
  ONE_API_VERSION,
  PREPARED_START_VERSION,
  PROGRESS_VERSION,
  PROVIDERS_VERSION,
  type ProviderCall,
  QUEUES_VERSION,
  queueAddressOf,
  REQUIRED_RECEIPTS_VERSION,
  requiresAnyReceipt,
  SIGNAL_NUMBER_SEPARATOR,
  type TransactionInput,
  usesDefaults,
  type WorkflowEvent,
} from '../transaction/index.ts';

interface VersionGate {
  readonly version: number;
  /** Begins the error message. */
  readonly feature: string;
  readonly isUsedBy: (request: OperationRequest) => boolean;
}

export const VERSION_GATES: readonly VersionGate[] = [
  {
    version: ONE_API_VERSION,
    feature: 'a handler or a step starts it',
    isUsedBy: (request) =>
      inputsOf(request).some(({ options }) => options.extensions?.positionalGid !== undefined),
  },
  {
    version: DEFAULTS_VERSION,
    feature: 'it uses the defaults of 1.0',
    isUsedBy: (request) => startsOf(request).some(({ options }) => usesDefaults(options)),
  },
  {
    version: QUEUES_VERSION,
    feature: 'it names a queue',
    isUsedBy: (request) =>
      startsOf(request).some(({ queryPrepared }) => queueAddressOf(queryPrepared) !== undefined),
  },
  {
    version: PREPARED_START_VERSION,
    feature: 'it is a start on commit',
    isUsedBy: ({ kind }) => kind === 'prepareStart',
  },
  {
    version: REQUIRED_RECEIPTS_VERSION,
    feature: 'it requires receipts',
    isUsedBy: requiresReceipts,
  },
  {
    version: ALL_OR_NOTHING_TIMEOUT_VERSION,
    feature: 'it has an all-or-nothing timeout',
    isUsedBy: (request) =>
      startsOf(request).some(({ options }) => options.extensions?.isTimeoutAllOrNothing === true),
  },
  {
    version: ALL_OR_NOTHING_VERSION,
    feature: 'it is an all-or-nothing cancellation',
    isUsedBy: (request) => request.kind === 'abort' && request.isAllOrNothing === true,
  },
  {
    version: PROGRESS_VERSION,
    feature: 'the workflow publishes its progress',
    isUsedBy: (request) => eventsOf(request).some(({ type }) => type === 'progress'),
  },
  {
    version: PROGRESS_VERSION,
    feature: 'it is a signal-with-start',
    isUsedBy: (request) => request.kind === 'startWorkflow' && request.signal !== undefined,
  },
  {
    version: CONCURRENCY_KEYS_VERSION,
    feature: 'it has a concurrency key',
    isUsedBy: (request) =>
      startsOf(request).some(({ options }) => options.extensions?.concurrencyKey !== undefined),
  },
  { version: EVIDENCE_VERSION, feature: 'a step is a pivot', isUsedBy: hasPivot },
  {
    version: EVIDENCE_VERSION,
    feature: 'the workflow closes a signal',
    isUsedBy: (request) => eventsOf(request).some((event) => 'isClosing' in event),
  },
  {
    version: AUTHORING_VERSION,
    feature: 'it is a durable workflow',
    isUsedBy: ({ kind }) => kind === 'startWorkflow' || kind === 'changeWorkflow',
  },
  {
    version: AUTHORING_VERSION,
    feature: FROZEN.hasExtensions,
    isUsedBy: (request) =>
      'transaction' in request && request.transaction.options.extensions !== undefined,
  },
  {
    version: ADDED_COMPENSATION_VERSION,
    feature: 'a deploy has added a compensation to a recorded step',
    isUsedBy: addsCompensation,
  },
  {
    version: PROVIDERS_VERSION,
    feature: 'a step has an idempotency key',
    isUsedBy: usesIdempotencyKeys,
  },
  {
    version: COMMIT_POINT_VERSION,
    feature: 'the workflow has a commit point',
    isUsedBy: hasCommitPoint,
  },
  {
    version: LONG_WORKFLOWS_VERSION,
    feature:
      'the workflow uses a child, continueAsNew, onRollback, an optional step, a date or a repeatable signal',
    isUsedBy: usesLongWorkflow,
  },
  {
    version: EVIDENCE_VERSION,
    feature: 'a step has a rule for its lookup, a list for "already undone", or a key in its body',
    isUsedBy: usesProviderEvidence,
  },
  { version: EVIDENCE_VERSION, feature: FROZEN.hasGidRetention, isUsedBy: hasGidRetention },
];

function inputsOf(request: OperationRequest): readonly TransactionInput[] {
  if (request.kind === 'prepareStart') return [request.transaction, request.start];
  return 'transaction' in request ? [request.transaction] : [];
}

const NO_EVENTS: readonly WorkflowEvent[] = [];

function eventsOf(request: OperationRequest): readonly WorkflowEvent[] {
  if (request.kind === 'startWorkflow') return request.events;
  const isCheckpoint = request.kind === 'changeWorkflow' && 'checkpoint' in request.change;
  return isCheckpoint ? request.change.checkpoint.events : NO_EVENTS;
}

function hasPivot(request: OperationRequest): boolean {
  const steps = 'transaction' in request && request.transaction.options.extensions?.steps;
  return steps ? steps.some(({ isPivot }) => isPivot) : eventsOf(request).some(isPivotEvent);
}

function requiresReceipts(request: OperationRequest): boolean {
  return (
    ('transaction' in request && requiresAnyReceipt(request.transaction.options)) ||
    eventsOf(request).some(
      (event) =>
        'requiresReceipt' in event ||
        ('compensation' in event && event.compensation?.requiresReceipt === true),
    )
  );
}

function addsCompensation(request: OperationRequest): boolean {
  return eventsOf(request).some(({ type }) => type === 'compensation');
}

function hasCommitPoint(request: OperationRequest): boolean {
  return eventsOf(request).some(({ type }) => type === 'commit');
}

const LONG_WORKFLOW_EVENTS: readonly string[] = [
  'child',
  'cleanup',
  'continue',
  'exhausted',
  'started',
];

function usesLongWorkflow(request: OperationRequest): boolean {
  if (request.kind === 'changeWorkflow' && 'signal' in request.change)
    return request.change.signal.name.includes(SIGNAL_NUMBER_SEPARATOR);
  return eventsOf(request).some(
    (event) =>
      LONG_WORKFLOW_EVENTS.includes(event.type) ||
      'untilMs' in event ||
      'nowMs' in event ||
      (event.type === 'wait' && event.name.includes(SIGNAL_NUMBER_SEPARATOR)),
  );
}

function usesIdempotencyKeys(request: OperationRequest): boolean {
  const steps = 'transaction' in request && request.transaction.options.extensions?.steps;
  if (steps) return steps.some(({ provider }) => provider !== undefined);
  return eventsOf(request).some((event) =>
    event.type === 'compensation'
      ? event.compensation.provider !== undefined
      : event.type === 'step' && event.provider !== undefined,
  );
}

function usesProviderEvidence(request: OperationRequest): boolean {
  const uses = (call: ProviderCall | undefined): boolean =>
    (call?.lookup?.rule ?? call?.alreadyUndone ?? call?.isKeyInBody) !== undefined;
  const steps = 'transaction' in request && request.transaction.options.extensions?.steps;
  if (steps) return steps.some((step) => uses(step.provider) || uses(step.compensateProvider));
  return eventsOf(request).some(
    (event) =>
      ('provider' in event && uses(event.provider)) ||
      ('compensation' in event && uses(event.compensation?.provider)),
  );
}

/** The transaction that a request can create, and its children. */
function startsOf(
  request: OperationRequest,
): readonly Pick<TransactionInput, 'options' | 'queryPrepared'>[] {
  const children = eventsOf(request).flatMap((event) =>
    event.type === 'child' ? [event.start] : [],
  );
  return 'transaction' in request ? [...children, request.transaction] : children;
}

function hasGidRetention(request: OperationRequest): boolean {
  return startsOf(request).some(
    ({ options: { extensions } }) =>
      (extensions?.gidRetentionMs ?? extensions?.gidRetentionMsMin) !== undefined,
  );
}
