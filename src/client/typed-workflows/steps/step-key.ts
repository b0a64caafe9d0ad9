// The idempotency key of a step in code that names no provider (docs/workflow-protocol.md §11).
// Like a barrier's record, it follows from the gid, so both know the same repeats. Pure.

import { createHash } from 'node:crypto';
import { UsageError } from '../../core/errors.ts';
import { ignoresArgument } from '../../core/function-source.ts';
import type { Code, Work } from './steps.ts';

/** Alipay's and WeChat Pay's order numbers take 32 letters and digits. */
const KEY_CHARS = 32;

/** Providers have seen these keys, so their derivation must never change. */
export function stepKeyOf(workflow: string, gid: string, branchId: string, op: string): string {
  const text = ['assent-step-key', workflow, gid, branchId, op].join('\n');
  return createHash('sha256').update(text).digest('hex').slice(0, KEY_CHARS);
}

/**
 * Wraps the compensation of a step without a result. If the step passes its key to a provider that
 * it has not named, nothing has asked whether it took effect, and only a barrier would know.
 * The attempt may have crashed, so only the source can tell whether the step sees its key.
 */
export function withDoubtChecked({ action }: Work, compensate: Code): Code {
  if (typeof action !== 'function' || ignoresArgument(action, 1, 'idempotencyKey'))
    return compensate;
  return async (branch, context) => {
    await compensate(branch, context);
    if (branch.barrierCount > 0) return;
    throw new UsageError(
      `the step has no result, but may have taken effect under its idempotency key. Check that at the provider, and use "assent txn resolve". With the option provider, a rollback finds that out by itself`,
    );
  };
}
