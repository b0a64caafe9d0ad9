// The errors for a request that must wait for a higher cluster version.
//
// The cluster version is a replicated number that selects which formats may be stored and
// replicated. Finalizing an upgrade raises it. docs/internals/formats.md lists what each version enables.

import { FROZEN } from './frozen-texts.ts';
import type { OperationResult } from './types.ts';

const FINALIZE = 'upgrade all nodes, and then run "assent upgrade finalize"';

/** A gate names its version as a number, so that the next upgrade does not close the gate again. */
export function notFinalized(version: number): string {
  return `${FROZEN.needsVersion(version)}; ${FINALIZE}`;
}

/** The result of every operation in a cluster that is below the previous release's version. */
export const NOT_FINALIZED = {
  kind: 'error',
  code: 'NOT_FINALIZED',
  message: `the data of this cluster is from an earlier release, so nothing changes or runs yet; ${FINALIZE}`,
} as const satisfies OperationResult;
