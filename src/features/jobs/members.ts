// A job is an operator's bulk action on the transactions that match a filter. Its members are those
// that the operator saw in its preview, and it changes no others.
//
// Each is kept as a fixed-width fingerprint of its gid, in one sorted string, so that each batch of
// the job reads only one record.

import { Catalog } from '../../engine/state/index.ts';
import { hashPayload } from '../../engine/transaction/index.ts';

/** The transactions that the operator saw in a job's preview, as fingerprints of their gids. */
export interface JobMembers {
  /**
   * Each fingerprint is followed by `!` if the preview warned that a branch which may have run will
   * not be compensated, or else by a space.
   */
  readonly sorted: string;
  readonly warnedCount: number;
}

/** The members are sent in one command, of about a megabyte. */
export const JOB_MEMBERS_MAX = 100_000;
/** The members of each running job, by its id. */
export const JOB_MEMBERS = new Catalog<JobMembers>('job-members', 4);

/** With 40 bits, one non-member in ten million is mistaken for a member of the largest job. */
const DIGITS = 10;
const WIDTH = DIGITS + 1;
const encoder = new TextEncoder();

export function memberEntryOf(gid: string, isWarned: boolean): string {
  return hashPayload(encoder.encode(gid)).slice(0, DIGITS) + (isWarned ? '!' : ' ');
}

export function membersOf(members: readonly string[]): JobMembers {
  const warnedCount = members.filter((member) => member.endsWith('!')).length;
  return { sorted: members.toSorted().join(''), warnedCount };
}

/** `stranger`: not in the preview. `warned`: in it, with a warning of uncompensated work. */
export function membershipOf(
  { sorted }: JobMembers,
  gid: string,
): 'stranger' | 'member' | 'warned' {
  const prefix = memberEntryOf(gid, false).slice(0, DIGITS);
  let low = 0;
  let high = sorted.length / WIDTH;
  while (low < high) {
    const middle = (low + high) >> 1;
    const found = sorted.slice(middle * WIDTH, middle * WIDTH + DIGITS);
    if (found === prefix) return sorted[middle * WIDTH + DIGITS] === '!' ? 'warned' : 'member';
    if (found < prefix) low = middle + 1;
    else high = middle;
  }
  return 'stranger';
}
