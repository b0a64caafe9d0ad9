// A prepared start is a message whose one action starts a saga or a typed workflow inside the
// cluster (execution/prepared-starts.ts). Its payload is the request of that start.

import { lastAttempt } from './enums.ts';
import type { Extensions, Transaction, TransactionDefinition } from './types.ts';

/** The action's URL and target, as operators see them. It is never called, and marks nothing. */
export const START_URL = 'assent://start';
/** The action follows the check-back. */
export const START_ROW = 1;

/** The gid of an attempt is its id's first bytes, a dot and a token (docs/internals/protocol.md §10.8). */
export const ATTEMPT_TOKEN_CHARS = 22;
const ID_BYTES_MAX = 96;

export function attemptPrefixOf(id: string): string {
  const { read } = new TextEncoder().encodeInto(id, new Uint8Array(ID_BYTES_MAX));
  return `${id.slice(0, read)}.`;
}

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
