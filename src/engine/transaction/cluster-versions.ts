// The cluster version that each feature needs, while a node of the previous release may still lead.
//
// The cluster version is a replicated number that selects which formats may be stored and
// replicated. Finalizing an upgrade raises it. docs/internals/formats.md lists what each version enables.

import { FROZEN } from './frozen-texts.ts';
import type { OperationResult } from './types.ts';

/** The previous release would ignore a positional gid. */
export const POSITIONAL_GID_VERSION = 20;

/** The previous release would not follow a pending payment. */
export const FOLLOWED_PAYMENTS_VERSION = 20;

/** The previous release would make the calls of a paused transaction. */
export const PAUSE_RULES_VERSION = 20;

/** The previous release would report a restarted workflow as rolled back. */
export const RESTART_VERSION = 20;

const FINALIZE = 'upgrade all nodes, and then run "assent upgrade finalize"';

export function notFinalized(version: number): string {
  return `${FROZEN.needsVersion(version)}; ${FINALIZE}`;
}

/** The result of every operation in a cluster that is below the previous release's version. */
export const NOT_FINALIZED = {
  kind: 'error',
  code: 'NOT_FINALIZED',
  message: `the data of this cluster is from an earlier release, so nothing changes or runs yet; ${FINALIZE}`,
} as const satisfies OperationResult;
