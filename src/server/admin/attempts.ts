// Finds the messages that were sent under a caller's id. The SDKs give each attempt a gid of its own:
// the beginning of the id, a dot, and a random token.

import { searchTransactions } from '../../engine/queries/index.ts';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { type Transaction, truncateText } from '../../engine/transaction/index.ts';
import { requestSlice } from '../http/pacing.ts';

const ID_BYTES_MAX = 96;
const TOKEN = /^[0-9A-Za-z]{22}$/;
const SCANNED_MAX = 200;
const NAMED_MAX = 5;

/** A sentence that names the attempts. Undefined: there are none. */
export async function attemptsText(
  { store, raft }: LocalReplica,
  id: string,
): Promise<string | undefined> {
  const head = truncateText(id, ID_BYTES_MAX);
  const gidPrefix = `${head}.`;
  const page = await searchTransactions(() => store.reader, {
    filter: { gidPrefix, type: 'msg' },
    cursor: '',
    limit: SCANNED_MAX,
    nowMs: raft.logTimeNowMs(),
    timeSlice: requestSlice(),
  });
  const attempts = (page?.transactions ?? [])
    .filter(({ state }) => TOKEN.test(state.gid.slice(gidPrefix.length)))
    .toSorted(byRelevance);
  if (attempts.length === 0) return undefined;
  const named = attempts.slice(0, NAMED_MAX).map(({ state }) => `${state.gid} (${state.status})`);
  const hasMore = attempts.length > NAMED_MAX || page?.cursor !== undefined;
  const subject = head === id ? 'that id' : `an id with the same first ${ID_BYTES_MAX} bytes`;
  const more = hasMore ? ', and more under the same gid prefix' : '';
  return `A message or a start on commit with ${subject} has these attempts: ${named.join(', ')}${more}`;
}

/** At most one attempt has committed, and that one has not failed. Then the newest come first. */
function byRelevance({ state: one }: Transaction, { state: other }: Transaction): number {
  const failed = Number(one.status === 'failed') - Number(other.status === 'failed');
  return failed || other.createTimeMs - one.createTimeMs;
}
