// A prepared start is a message whose one action starts a saga or a typed workflow inside the
// cluster (execution/prepared-starts.ts). Its payload is the request of that start.

import { lastAttempt } from './enums.ts';
import type { Extensions, Transaction, TransactionDefinition } from './types.ts';

/** The action's URL and target, as operators see them. It is never called, and marks nothing. */
export const START_URL = 'assent://start';
/** The action follows the check-back. */
export const START_ROW = 1;

/** What the message starts. Undefined for any other transaction. */
export function preparedStartOf({ options }: TransactionDefinition): Extensions['start'] {
  return options.extensions?.start;
}

export function isStartRow(definition: TransactionDefinition, row: number): boolean {
  return row === START_ROW && preparedStartOf(definition) !== undefined;
}

/** Whether the start's last attempt was refused for a reason that time does not heal. */
export function isStartRefused({ definition, state }: Transaction): boolean {
  const progress = preparedStartOf(definition) && state.branches[START_ROW];
  return progress !== undefined && lastAttempt(progress)?.outcome === 'failure';
}
