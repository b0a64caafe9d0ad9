// Transactions whose steps have idempotency keys, and the restore of a cluster.

import {
  encodeRestorePoint,
  type MutableState,
  RESTORE_POINT_KEY,
} from '../../../../src/engine/state/index.ts';
import type {
  ProviderCall,
  StepOptions,
  TransactionInput,
  WorkflowEvent,
} from '../../../../src/engine/transaction/index.ts';
import { sagaInput } from './fixtures.ts';

export const HOUR_MS = 3_600_000;
export const KEYED: StepOptions = { provider: { refusedBy: [402] }, compensateProvider: {} };

/** As `sagaInput`, with the gid `g`. */
export function keyedInput(
  steps: readonly StepOptions[],
  { options, ...more }: Partial<TransactionInput> = {},
): TransactionInput {
  const extensions = { steps, keySeed: 'seed' };
  return sagaInput('g', steps.length, { ...more, options: { ...options, extensions } });
}

/** It adds the row of its compensation, and then that of its action. */
export function keyedStep(name: string, provider: ProviderCall = {}): WorkflowEvent {
  const url = (path: string) => (provider.isCode ? '' : `http://pay/${path}`);
  const compensation = { url: url('undo'), payload: '{}', provider };
  return {
    type: 'step',
    name,
    url: url('do'),
    fingerprint: 'f',
    body: '{}',
    provider,
    compensation,
  };
}

/** Runs `inQuarantine` in a cluster that was restored from a backup of the time `timeMs`. */
export function restore(
  state: MutableState,
  timeMs: number,
  inQuarantine: () => void,
  uncommitted?: 'all',
): void {
  const origin = { clusterId: 'old', index: 9, timeMs };
  state.put(RESTORE_POINT_KEY, encodeRestorePoint({ ...origin, isQuarantined: true, uncommitted }));
  inQuarantine();
  state.put(RESTORE_POINT_KEY, encodeRestorePoint({ ...origin, isQuarantined: false }));
}
