// Which rule reads a service's response. By dtm's, only 200 is a success, and the word FAILURE
// anywhere in the body is a refusal. The sagas, messages and TCC of Assent's SDKs follow the rule of
// a typed workflow's call instead (docs/internals/protocol.md §4.4).

import {
  type OutcomeRule,
  outcomeRuleOf,
  type TransactionDefinition,
  type TransactionInput,
} from '../transaction/index.ts';

const STEP_RULE: OutcomeRule = { success: ['2xx'], readsStatedResult: true };
const TYPES: readonly string[] = ['saga', 'msg', 'tcc'];

/**
 * Marks a new transaction with `hasStepRules`. The transactions that an earlier release has created
 * lack the mark, and so keep dtm's rule.
 */
export function withStepRules(input: TransactionInput): TransactionInput {
  const { type, protocol, options } = input;
  const { extensions } = options;
  if (extensions?.defaults === undefined || !TYPES.includes(type) || protocol === 'json-rpc')
    return input;
  return { ...input, options: { ...options, extensions: { ...extensions, hasStepRules: true } } };
}

/** Undefined: dtm's rule, which also reads every check-back. */
export function responseRuleOf(
  definition: TransactionDefinition,
  row: number,
): OutcomeRule | undefined {
  const declared = outcomeRuleOf(definition, row);
  const isCheckBack = definition.branches[row]?.op === 'msg';
  if (definition.options.extensions?.hasStepRules !== true || isCheckBack) return declared;
  if (declared === undefined) return STEP_RULE;
  const { success = [], failure = [], ongoing = [] } = declared;
  const isClassListed = [...success, ...failure, ...ongoing].includes('2xx');
  return {
    ...declared,
    success: isClassListed ? success : [...success, '2xx'],
    ...(declared.ignoresWords !== true && { readsStatedResult: true }),
  };
}
