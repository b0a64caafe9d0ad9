// Which calls need a receipt, and how a request tells the cluster the client's rules. Pure.

import {
  isListedUrl,
  isUrlPrefix,
  URL_PREFIX_RULE,
  WITHOUT_RECEIPTS_CHARS_MAX,
  WITHOUT_RECEIPTS_MAX,
} from '../shared/responses/receipts.ts';
import { invalidOption } from './core/arguments.ts';

/** Tells Assent's SDKs from dtm's clients, which keep dtm's behaviour. */
export const DEFAULTS_MARK = '1.0';

export interface Rules {
  /** The URL prefixes of the services that send no receipts. */
  readonly withoutReceipts?: readonly string[] | undefined;
}

/** @throws UsageError */
export function checkedRules({ withoutReceipts = [] }: Rules): Rules {
  const list: unknown = withoutReceipts;
  const isPrefix = (one: unknown): boolean =>
    isUrlPrefix(one) && /^[!-~]+$/.test(one) && one.length <= WITHOUT_RECEIPTS_CHARS_MAX;
  if (!Array.isArray(list) || list.length > WITHOUT_RECEIPTS_MAX || !list.every(isPrefix)) {
    const expected = `a list of at most ${WITHOUT_RECEIPTS_MAX} URL prefixes, ${URL_PREFIX_RULE}, such as ['https://mail.example.com']`;
    throw invalidOption('withoutReceipts', expected, list);
  }
  return {
    withoutReceipts: list.length === 0 ? undefined : [...withoutReceipts],
  };
}

/** Whether a call that this client makes needs a receipt. `option` is its transaction's. */
export function requiresReceipt(rules: Rules, url: string, option = true): boolean {
  return option && !isListedUrl(rules.withoutReceipts, url);
}

/** The fields of the header Assent-Options that carry the rules to the cluster. */
export interface RuleFields {
  readonly defaults: typeof DEFAULTS_MARK;
  readonly without_receipts?: readonly string[] | undefined;
  readonly remember_rollback?: true | undefined;
  /** See core/positional-gids.ts. */
  readonly positional_gid?: string | undefined;
}

/** For a saga, a message, a TCC or an XA transaction. */
export function ruleFieldsOf({ withoutReceipts }: Rules, remembersRollback: boolean): RuleFields {
  return {
    defaults: DEFAULTS_MARK,
    without_receipts: withoutReceipts,
    remember_rollback: remembersRollback || undefined,
  };
}
