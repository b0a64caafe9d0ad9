// Applies the defaults of a run (defaults.ts) to a workflow's definition and to its steps. Pure.

import { flagOf } from '../core/arguments.ts';
import { type Rules, requiresReceipt } from '../defaults.ts';
import type { Workflow } from './definition.ts';

/** A definition with the rules of one run. Whatever gets the workflow then follows them. */
type Ruled = Omit<Workflow, 'run'> & { readonly rules?: Rules };

export function underRules<W extends Ruled>(workflow: W, rules: Rules): W {
  if ((rules.defaults ?? rules.withoutReceipts) === undefined) return workflow;
  if (rules.defaults === undefined) return { ...workflow, rules };
  const { onTimeout = 'tryCancel', strictPatches = true } = workflow;
  return { ...workflow, rules, onTimeout, strictPatches };
}

export function rulesOf({ rules = {} }: Ruled): Rules {
  return rules;
}

/** Whether a call, a compensation or a cleanup without an idempotency key needs a receipt. */
export function needsReceipt(
  workflow: Workflow,
  url: string,
  { requireReceipt, readOnly }: { requireReceipt?: boolean | undefined; readOnly?: boolean },
): boolean {
  flagOf(requireReceipt, 'requireReceipt');
  return requireReceipt ?? (readOnly !== true && requiresReceipt(rulesOf(workflow), url));
}
