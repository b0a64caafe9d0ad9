// The link from a workflow that an operator has restarted to its successor. Gids are stored, so
// their form never changes.

import { GENERATION_SEPARATOR } from '../lineage.ts';
import { hashPayload } from '../payloads.ts';
import type { Transaction } from '../types.ts';

export const RESTARTS_MAX = 20;

/** The size of the barrier table's gid column. */
const GID_CHARS_MAX = 128;
const HASH_CHARS = 16;
const MARKER = `${GENERATION_SEPARATOR}restart-`;
const SUFFIX = new RegExp(`${MARKER}([1-9]\\d?)$`);

/** How many restarts have led to this gid. */
export function restartCountOf(gid: string): number {
  return Number(SUFFIX.exec(gid)?.[1] ?? 0);
}

/** It follows from the gid alone, so a repeated restart, also after a restore, names the same one. */
export function successorGidOf(gid: string): string {
  const head = gid.replace(SUFFIX, '');
  const suffix = `${MARKER}${restartCountOf(gid) + 1}`;
  const headMax = GID_CHARS_MAX - `${MARKER}${RESTARTS_MAX}`.length;
  if (head.length <= headMax) return head + suffix;
  const hash = hashPayload(new TextEncoder().encode(head)).slice(0, HASH_CHARS);
  // Keep the prefix, because an access token may be limited to a gid prefix.
  const prefix = head.slice(0, headMax - HASH_CHARS - 1).replace(/[\ud800-\udbff]$/, '');
  return `${prefix}${GENERATION_SEPARATOR}${hash}${suffix}`;
}

/** The gid of the successor, if an operator has restarted the workflow. */
export function restartedAs({ state }: Transaction): string | undefined {
  return state.lineage?.isRestarted === true ? successorGidOf(state.gid) : undefined;
}

/** The gid of the workflow whose restart has created this one, if any. */
export function predecessorGidOf({ definition, state }: Transaction): string | undefined {
  const first = definition.options.extensions?.restartOf;
  if (first === undefined || successorGidOf(first) === state.gid) return first;
  return state.gid.replace(SUFFIX, `${MARKER}${restartCountOf(state.gid) - 1}`);
}

/** Whether it is the first generation of a workflow that a restart has created. */
export function isSuccessor({ definition, state }: Transaction): boolean {
  const { restartOf } = definition.options.extensions ?? {};
  return restartOf !== undefined && state.lineage?.generation === undefined;
}
