// The features of requests that need a cluster version, because a leader of the previous release
// would ignore them.

import type { OperationRequest } from '../commands/index.ts';
import {
  FOLLOWED_PAYMENTS_VERSION,
  POSITIONAL_GID_VERSION,
  type ProviderCall,
  type TransactionInput,
  type WorkflowEvent,
} from '../transaction/index.ts';

export interface VersionGate {
  readonly version: number;
  /** Begins the error message. */
  readonly feature: string;
  readonly isUsedBy: (request: OperationRequest) => boolean;
}

export const VERSION_GATES: readonly VersionGate[] = [
  {
    version: POSITIONAL_GID_VERSION,
    feature: 'a handler or a step starts it',
    isUsedBy: (request) =>
      inputsOf(request).some(({ options }) => options.extensions?.positionalGid !== undefined),
  },
  {
    version: FOLLOWED_PAYMENTS_VERSION,
    feature: 'it follows a payment to its result',
    isUsedBy: (request) =>
      request.kind === 'reportPayments' || providerCallsOf(request).some(isFollowed),
  },
];

/** The cluster version that the runs of a schedule with these options need, if it is a gated one. */
export function versionNeededBy(options: TransactionInput['options']): number | undefined {
  return stepCallsOf(options).some(isFollowed) ? FOLLOWED_PAYMENTS_VERSION : undefined;
}

function isFollowed(call: ProviderCall | undefined): boolean {
  return (call?.follow ?? call?.implied ?? call?.fallback) !== undefined;
}

function stepCallsOf({ extensions }: TransactionInput['options']): (ProviderCall | undefined)[] {
  return (extensions?.steps ?? []).flatMap((step) => [step.provider, step.compensateProvider]);
}

function providerCallsOf(request: OperationRequest): readonly (ProviderCall | undefined)[] {
  return [
    ...inputsOf(request).flatMap(({ options }) => stepCallsOf(options)),
    ...eventsOf(request).flatMap((event) => [
      'provider' in event ? event.provider : undefined,
      'compensation' in event ? event.compensation?.provider : undefined,
    ]),
  ];
}

function eventsOf(request: OperationRequest): readonly WorkflowEvent[] {
  if (request.kind === 'startWorkflow') return request.events;
  return request.kind === 'changeWorkflow' && 'checkpoint' in request.change
    ? request.change.checkpoint.events
    : [];
}

function inputsOf(request: OperationRequest): readonly TransactionInput[] {
  if (request.kind === 'prepareStart') return [request.transaction, request.start];
  return 'transaction' in request ? [request.transaction] : [];
}
