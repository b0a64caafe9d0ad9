// The admin API's handler that erases transactions.

import type { CheckedInputOf, ResponseOf } from '../../contract/index.ts';
import { searchTransactions } from '../../engine/queries/index.ts';
import { gidProblem, isErasedGid } from '../../engine/state/index.ts';
import { readTransaction } from '../../engine/store/index.ts';
import type { Transaction } from '../../engine/transaction/index.ts';
import { ApiError, type Call, type Handlers } from '../../server/admin/call.ts';
import { ConcurrencyLimit, requestSlice } from '../../server/http/pacing.ts';
import { eraseTransactions, obstacleText } from './commands.ts';
import type { FamilyReads } from './family.ts';
import { batchOf, planErasure } from './plan.ts';
import { checkMissingGids, labelsIn } from './selector.ts';

type Input = CheckedInputOf<'POST /v1/erasures'>;

const SEARCH_PAGE = 500;
/**
 * The search index finds a label directly, so only transactions older than it need this many pages.
 */
const SEARCH_PAGES_MAX = 2_000;

export function erasureHandlers() {
  const erasures = new ConcurrencyLimit({ concurrencyMax: 1, waitingMax: 16 });
  return {
    'POST /v1/erasures': async (input, call) => {
      if ((input.gids === undefined) === (input.label === undefined))
        throw new ApiError('BAD_REQUEST', 'give either gids or a label');
      await call.read(() => undefined);
      return erasures.serve(call.request, () => erase(input, call));
    },
  } satisfies Partial<Handlers>;
}

async function erase(input: Input, call: Call): Promise<ResponseOf<'POST /v1/erasures'>> {
  const { gids = [], label, force, reason, dryRun } = input;
  const reads = readsOf(call);
  const missing: string[] = [];
  const found = label === undefined ? byGid(reads, gids, missing) : byLabels(call, labelsIn(label));
  const plan = await planErasure(reads, found, force);
  const notFound = missing.filter((gid) => !reads.isErased(gid));
  checkMissingGids(notFound);
  const members = plan.families.flatMap((family) => family.members);
  let index: number | null = null;
  for (let from = 0; from < members.length && !dryRun; ) {
    const batch = { members: batchOf(members, from), force };
    const done = await call.propose(eraseTransactions, batch, reason);
    from += done.result;
    ({ index } = done);
  }
  return {
    families: plan.families.map(({ members: own, obstacle, ...family }) => ({
      ...family,
      count: own.length,
      obstacle: obstacle === undefined ? null : { ...obstacle, message: obstacleText(obstacle) },
    })),
    count: members.length,
    alreadyErased: missing.filter((gid) => reads.isErased(gid)),
    notFound,
    complete: plan.isComplete,
    vacuumMs: call.deps.settings.current.retention.vacuumMs,
    index,
  };
}

function readsOf({ replica }: Call): FamilyReads {
  const timeSlice = requestSlice();
  return {
    async transaction(gid) {
      await timeSlice.yieldIfOver();
      if (gidProblem(gid) !== undefined) return undefined;
      return readTransaction(replica.store.reader, gid, 'withoutPayloads');
    },
    isErased: (gid) => gidProblem(gid) === undefined && isErasedGid(replica.admin.state, gid),
  };
}

async function* byGid(
  reads: FamilyReads,
  gids: readonly string[],
  missing: string[],
): AsyncGenerator<Transaction, void> {
  for (const gid of new Set(gids)) {
    const transaction = await reads.transaction(gid);
    if (transaction === undefined) missing.push(gid);
    else yield transaction;
  }
}

async function* byLabels(
  { replica }: Call,
  labels: readonly string[],
): AsyncGenerator<Transaction, void> {
  const search = {
    filter: { labels },
    limit: SEARCH_PAGE,
    nowMs: replica.raft.logTimeNowMs(),
    timeSlice: requestSlice(),
  };
  let cursor: string | undefined = '';
  for (let pageCount = 0; cursor !== undefined; pageCount += 1) {
    if (pageCount === SEARCH_PAGES_MAX)
      throw new ApiError('NOT_POSSIBLE', 'too many transactions must be read; erase them by gid');
    const page = await searchTransactions(() => replica.store.reader, { ...search, cursor });
    yield* page?.transactions ?? [];
    cursor = page?.cursor;
  }
}
