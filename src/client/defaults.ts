// What a client's `defaults` decide (docs/reference/defaults.md). A single option always wins. Pure.
//
// Invariant
//   DF1. A workflow runs under the defaults with which it began, whatever its worker's client has.

import {
  isListedUrl,
  isUrlPrefix,
  URL_PREFIX_RULE,
  WITHOUT_RECEIPTS_CHARS_MAX,
  WITHOUT_RECEIPTS_MAX,
} from '../shared/responses/receipts.ts';
import { invalidOption } from './core/arguments.ts';

/** The release whose safe behaviours a client chooses. */
export type Defaults = '1.0';

export const NEWEST_DEFAULTS: Defaults = '1.0';

/** The defaults of a client or of a workflow's run, and the client's services without an SDK. */
export interface Rules {
  readonly defaults?: Defaults | undefined;
  readonly withoutReceipts?: readonly string[] | undefined;
}

/** @throws UsageError */
export function checkedRules({ defaults, withoutReceipts = [] }: Rules): Rules {
  if (![undefined, NEWEST_DEFAULTS].includes(defaults))
    throw invalidOption('defaults', `'${NEWEST_DEFAULTS}'`, defaults);
  const list: unknown = withoutReceipts;
  const isPrefix = (one: unknown): boolean =>
    isUrlPrefix(one) && /^[!-~]+$/.test(one) && one.length <= WITHOUT_RECEIPTS_CHARS_MAX;
  if (!Array.isArray(list) || list.length > WITHOUT_RECEIPTS_MAX || !list.every(isPrefix)) {
    const expected = `a list of at most ${WITHOUT_RECEIPTS_MAX} URL prefixes, ${URL_PREFIX_RULE}, such as ['https://mail.example.com']`;
    throw invalidOption('withoutReceipts', expected, list);
  }
  return {
    defaults: NEWEST_DEFAULTS,
    withoutReceipts: list.length === 0 ? undefined : [...withoutReceipts],
  };
}

/** Whether a call that this client makes needs a receipt. `option` is its transaction's. */
export function requiresReceipt(rules: Rules, url: string, option?: boolean): boolean {
  return (option ?? rules.defaults !== undefined) && !isListedUrl(rules.withoutReceipts, url);
}

/** The fields of the header Assent-Options that carry the rules to the cluster. */
export interface RuleFields {
  readonly defaults?: Defaults | undefined;
  readonly without_receipts?: readonly string[] | undefined;
  readonly remember_rollback?: true | undefined;
}

/** For a saga, a message, a TCC or an XA transaction. Undefined: an older cluster can take it. */
export function ruleFieldsOf(
  { defaults, withoutReceipts }: Rules,
  remembersRollback: boolean,
): RuleFields | undefined {
  if ((defaults ?? withoutReceipts) === undefined) return undefined;
  return {
    defaults,
    without_receipts: withoutReceipts,
    remember_rollback: (remembersRollback && defaults !== undefined) || undefined,
  };
}
