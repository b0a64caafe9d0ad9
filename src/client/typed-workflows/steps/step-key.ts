// The idempotency key of a step in code that names no provider (docs/workflow-protocol.md §11).
// Like a barrier's record, it follows from the gid, so both know the same repeats. Pure.

import { createHash } from 'node:crypto';

/** Alipay's and WeChat Pay's order numbers take 32 letters and digits. */
const KEY_CHARS = 32;

/** Providers have seen these keys, so their derivation must never change. */
export function stepKeyOf(workflow: string, gid: string, branchId: string, op: string): string {
  const text = ['assent-step-key', workflow, gid, branchId, op].join('\n');
  return createHash('sha256').update(text).digest('hex').slice(0, KEY_CHARS);
}
