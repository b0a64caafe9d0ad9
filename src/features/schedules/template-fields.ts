// Checks the field names of a schedule's transaction. A submit ignores unknown fields, as dtm does.
// A declaration rejects them, because a misspelled field would go unnoticed in every run. Pure.

import { STEP_FIELDS } from '../../contract/transaction-options.ts';
import { TRANSACTION_FIELDS } from '../../server/dtm/json-body.ts';

type Fields = Readonly<Record<string, unknown>>;

const FIELDS: readonly string[] = [...TRANSACTION_FIELDS, 'stable_gids', 'all_or_nothing'];
const FIELDS_OF_STEP = ['action', 'compensate', 'data', ...STEP_FIELDS];
const SHOWN_LENGTH_MAX = 60;

function isKnown(name: string): boolean {
  return FIELDS.includes(name.toLowerCase());
}

function unknownText(where: string, name: string, advice: string): string {
  return `${where} has the unknown field ${JSON.stringify(name.slice(0, SHOWN_LENGTH_MAX))}; ${advice}`;
}

export function knownFieldsOf(transaction: Fields): Fields {
  return Object.fromEntries(Object.entries(transaction).filter(([name]) => isKnown(name)));
}

export function unknownFieldProblem(transaction: Fields): string | undefined {
  const names = Object.keys(transaction);
  const unknown = names.find((name) => !isKnown(name));
  if (unknown !== undefined) {
    const advice = /^concurrency.?key$/i.test(unknown)
      ? 'put concurrency_key into the JSON of the header Assent-Options in branch_headers'
      : `its fields are ${FIELDS.join(', ')}`;
    return unknownText('transaction', unknown, advice);
  }
  const steps = transaction[names.find((name) => name.toLowerCase() === 'steps') ?? ''];
  for (const [at, step] of (Array.isArray(steps) ? (steps as unknown[]) : []).entries()) {
    const name = Object.keys(step ?? {}).find((one) => !FIELDS_OF_STEP.includes(one));
    if (name !== undefined)
      return unknownText(
        `transaction.steps[${at}]`,
        name,
        `its fields are ${FIELDS_OF_STEP.join(', ')}`,
      );
  }
  return undefined;
}
