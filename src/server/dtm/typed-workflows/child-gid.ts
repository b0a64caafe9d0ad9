// Derives the gid of a child workflow that was started without one. The TypeScript client derives
// the same gid itself, for older nodes. Gids are stored, so their form never changes. Pure.

import { createHash } from 'node:crypto';

/** The size of the barrier table's gid column. */
const GID_CHARS_MAX = 128;
const HASH_CHARS = 32;

export interface ParentRun {
  readonly gid: string;
  /** The number of the parent's run, which continue-as-new increments. Undefined in the first. */
  readonly generation: number | undefined;
}

export function childGidOf({ gid, generation }: ParentRun, step: string): string {
  const whole = `${gid}~${generation === undefined ? '' : `${generation}.`}${step}`;
  if (whole.length <= GID_CHARS_MAX) return whole;
  const hash = createHash('sha256').update(whole).digest('hex').slice(0, HASH_CHARS);
  // Keep the prefix, because an access token may be limited to a gid prefix.
  const head = whole.slice(0, GID_CHARS_MAX - HASH_CHARS - 1).replace(/[\ud800-\udbff]$/, '');
  return `${head}~${hash}`;
}
