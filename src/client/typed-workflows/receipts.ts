// Which calls of a workflow need a receipt. Pure.

import { flagOf } from '../core/arguments.ts';
import { type Rules, requiresReceipt } from '../rules.ts';
import type { Workflow } from './definition.ts';

/** A definition with the rules of the client that runs it. Its steps then follow them. */
type Ruled = Workflow & { readonly rules?: Rules };

export function underRules(workflow: Workflow, rules: Rules): Ruled {
  return { ...workflow, rules };
}

/** Whether a call, a compensation or a cleanup without an idempotency key needs a receipt. */
export function needsReceipt(
  { rules = {} }: Ruled,
  url: string,
  { requireReceipt, readOnly }: { requireReceipt?: boolean | undefined; readOnly?: boolean },
): boolean {
  flagOf(requireReceipt, 'requireReceipt');
  return requireReceipt ?? (readOnly !== true && requiresReceipt(rules, url));
}

/**
 * Whether a read-only call must prove that its response is the service's, and not a gateway's 200:
 * by a receipt, or by matching the schema of its result.
 */
export function needsProof(
  { rules = {} }: Ruled,
  url: string,
  { requireReceipt, readOnly }: { requireReceipt?: boolean | undefined; readOnly?: boolean },
): boolean {
  return readOnly === true && requireReceipt === undefined && requiresReceipt(rules, url);
}
