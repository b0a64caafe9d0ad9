// The idempotency key of a step in code. Unless the step names a provider, a rollback does not find
// out whether an attempt without a result has taken effect, so its compensation could miss a
// charge. A crash leaves no record of whether the code has read its key, so a step must name its
// provider beforehand. Pure.

import { createHash } from 'node:crypto';
import { UsageError } from '../../core/errors.ts';
import { isKeyWithheld } from '../steps/fingerprint.ts';
import type { IssuedIdempotencyKey } from '../wire-types.ts';

export interface KeyedTask {
  readonly workflow: string;
  readonly gid: string;
  /** The step's name. After a continue-as-new, the generation (the run's number) is appended. */
  readonly branchId: string;
  readonly op: 'action' | 'rollback';
  readonly key: IssuedIdempotencyKey | undefined;
  /** Today's code has the option `provider` or `idempotency`. */
  readonly namesProvider: boolean;
  /** These two are as the journal has them. */
  readonly fingerprint: string | undefined;
  readonly hasResult: boolean;
}

const UNDECLARED =
  'the step reads its idempotencyKey, so its compensation could miss a charge whose response is lost. Give it a compensation in code and the option provider, with which a rollback first learns the outcome';
const IN_DOUBT =
  'the step began without its option provider and has no result, so it may have taken effect under its idempotency key. Check that at the provider, and use "assent txn resolve"';

/** @throws UsageError if the step may not have a key. */
export function idempotencyKeyOf(task: KeyedTask): string {
  const { key, op, namesProvider, fingerprint } = task;
  if (key !== undefined) return key.key;
  if (op === 'action' && !namesProvider && isKeyWithheld(fingerprint))
    throw new UsageError(UNDECLARED);
  return stepKeyOf(task.workflow, task.gid, task.branchId, op);
}

/** The compensation of a provider's step relies on its result. @throws UsageError */
export function checkNotInDoubt({ op, key, namesProvider, hasResult }: KeyedTask): void {
  if (op === 'rollback' && key === undefined && namesProvider && !hasResult)
    throw new UsageError(IN_DOUBT);
}

/** Alipay's and WeChat Pay's order numbers take 32 letters and digits. */
const KEY_CHARS = 32;

/**
 * The idempotency key of a step in code that names no provider (docs/workflow-protocol.md §11).
 * Like a barrier's record, it follows from the gid. Providers have seen it, so it must never change.
 */
export function stepKeyOf(workflow: string, gid: string, branchId: string, op: string): string {
  const text = ['assent-step-key', workflow, gid, branchId, op].join('\n');
  return createHash('sha256').update(text).digest('hex').slice(0, KEY_CHARS);
}
