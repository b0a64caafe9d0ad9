// The features of requests that need a cluster version, because a leader of the previous release
// would ignore them.

import type { OperationRequest } from '../commands/index.ts';
import { POSITIONAL_GID_VERSION, type TransactionInput } from '../transaction/index.ts';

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
];

function inputsOf(request: OperationRequest): readonly TransactionInput[] {
  if (request.kind === 'prepareStart') return [request.transaction, request.start];
  return 'transaction' in request ? [request.transaction] : [];
}
