// The admin API's handlers that list, count, show and explain transactions.

import { awaitedRows, targetOfRow } from '../../engine/descriptions/index.ts';
import { rememberedText } from '../../engine/execution/index.ts';
import {
  countTransactions,
  type QueryContext,
  searchTransactions,
} from '../../engine/queries/index.ts';
import {
  lockOf,
  paymentProblemsOf,
  readRemembered,
  restorePointOf,
} from '../../engine/state/index.ts';
import { readTransaction } from '../../engine/store/index.ts';
import {
  concurrencyKeyOf,
  queueAddressOf,
  redactedUrl,
  type Transaction,
} from '../../engine/transaction/index.ts';
import { shownValue } from '../dtm/index.ts';
import { ConcurrencyLimit, requestSlice } from '../http/pacing.ts';
import { attemptsText } from './attempts.ts';
import { ApiError, type Call, type Handlers } from './call.ts';
import { childViews } from './child-views.ts';
import { checkedFilter } from './filters.ts';
import { withLineage } from './lineage-views.ts';
import {
  detailView,
  explanationView,
  idempotencyKeyView,
  summaryView,
  type Visibility,
} from './transaction-views.ts';

export function transactionHandlers() {
  const lists = new ConcurrencyLimit({ concurrencyMax: 2, waitingMax: 64 });
  const counts = new ConcurrencyLimit({ concurrencyMax: 2, waitingMax: 16 });
  const details = new ConcurrencyLimit({ concurrencyMax: 4, waitingMax: 256 });
  // `call.read` has a quorum confirm the read. That comes before the queue, so that requests that
  // wait for the quorum do not block it.
  const enqueue = <T>(queue: ConcurrencyLimit, call: Call, work: () => Promise<T>): Promise<T> =>
    call.read(() => queue.serve(call.request, work));
  return {
    'GET /v1/transactions': async ({ cursor, limit, ...rawFilter }, call) => {
      const filter = await checkedFilter(rawFilter, call);
      return enqueue(lists, call, async () => {
        const { store, monitor } = call.replica;
        const index = store.appliedIndex;
        const queryContext = monitor.queryContext();
        const { nowMs, isThrottled } = queryContext;
        const timeSlice = requestSlice();
        const page = await searchTransactions(() => store.reader, {
          filter,
          cursor,
          limit,
          nowMs,
          isThrottled,
          timeSlice,
        });
        if (page === undefined) {
          throw new ApiError(
            'BAD_REQUEST',
            `cursor must be the next of an earlier response with the same filter, got ${shownValue(cursor)}`,
          );
        }
        const transactions = [];
        for (const transaction of page.transactions) {
          await timeSlice.yieldIfOver();
          transactions.push(summaryView(transaction, queryContext, call.may('payload:read')));
        }
        return { transactions, next: page.cursor ?? null, scanned: page.scanned, nowMs, index };
      });
    },

    'GET /v1/count': async (rawFilter, call) => {
      const filter = await checkedFilter(rawFilter, call);
      return enqueue(counts, call, async () => {
        const { store, monitor } = call.replica;
        const { nowMs, isThrottled } = monitor.queryContext();
        const search = { filter, nowMs, isThrottled, timeSlice: requestSlice() };
        const { count, isComplete } = await countTransactions(() => store.reader, search);
        return { count, complete: isComplete };
      });
    },

    'GET /v1/transactions/{gid}': async ({ gid, payloads, fromRow, reason }, call) => {
      const { store } = call.replica;
      const texts = call.may('payload:read');
      if (payloads && !texts)
        throw new ApiError('FORBIDDEN', 'payloads are shown only with the permission payload:read');
      return enqueue(details, call, async () => {
        const index = store.appliedIndex;
        const transaction = await load(call, gid, payloads);
        if (payloads) await call.auditPayloadRead(gid, reason);
        const visibility = { texts, payloads, fromRow };
        return { ...(await showTransaction(call, transaction, visibility)), index };
      });
    },

    'GET /v1/transactions/{gid}/explanation': ({ gid }, call) =>
      enqueue(details, call, () => explainTransaction(call, gid)),
  } satisfies Partial<Handlers>;
}

async function showTransaction(call: Call, transaction: Transaction, visibility: Visibility) {
  const queryContext = await queryContextOf(transaction, call);
  const rows = [...transaction.state.branches.keys()].slice(visibility.fromRow);
  const children = await childrenOf(call, transaction, rows, queryContext);
  const detail = detailView(transaction, queryContext, visibility, children);
  const inPage = new Set(detail.rows.map(({ childGid }) => childGid));
  const awaitedChildren = children?.filter(({ gid }) => inPage.has(gid));
  const explanation = withLineage(detail.explanation, transaction, awaitedChildren);
  return { ...detail, explanation, awaitedChildren };
}

/** What a transaction waits for. `obstacle` is the call that blocks it, if it is stuck. */
async function explainTransaction(call: Call, gid: string) {
  const transaction = await load(call, gid, false);
  const queryContext = await queryContextOf(transaction, call);
  const summary = summaryView(transaction, queryContext);
  const { name, labels, type, status, activity, waitingOn, cancelled, obstacle } = summary;
  const branch = transaction.definition.branches[obstacle?.row ?? -1];
  const children = await childrenOf(
    call,
    transaction,
    [...transaction.state.branches.keys()],
    queryContext,
  );
  const url = branch === undefined ? null : redactedUrl(branch.url);
  return {
    gid,
    name,
    labels,
    type,
    status,
    shownStatus: summary.shownStatus,
    outcome: summary.outcome,
    failure: summary.failure,
    activity,
    waitingOn,
    cancelled,
    ...withLineage(explanationView(transaction, queryContext), transaction, children),
    obstacle,
    url,
    idempotencyKey: idempotencyKeyView(transaction, obstacle?.row ?? -1),
    nowMs: queryContext.nowMs,
  };
}

function childrenOf(
  { replica }: Call,
  parent: Transaction,
  rows: readonly number[],
  queryContext: QueryContext,
) {
  const timeSlice = requestSlice();
  return childViews(parent, rows, queryContext, async (gid) => {
    await timeSlice.yieldIfOver();
    return readTransaction(replica.store.reader, gid, 'withoutPayloads');
  });
}

async function queryContextOf(transaction: Transaction, call: Call): Promise<QueryContext> {
  const { monitor, targets, queues, admin } = call.replica;
  const key = concurrencyKeyOf(transaction);
  const lock = key === undefined ? undefined : lockOf(admin.state, key);
  const { gid } = transaction.definition;
  const queryContext = {
    ...monitor.queryContext(),
    lock,
    paymentProblemSteps: paymentProblemsOf(admin.state, gid).map(({ branchId }) => branchId),
    restorePoint: restorePointOf(admin.state),
  };
  const called = awaitedRows(transaction, queryContext.nowMs).map((row) =>
    targetOfRow(transaction, row),
  );
  if (called.length === 0) return queryContext;
  const isQueued = called.some((target) => queueAddressOf(target) !== undefined);
  const workerWait = isQueued ? await queues.waitOf(gid) : undefined;
  return { ...queryContext, waits: await targets.waitsOf(gid, called), workerWait };
}

async function load({ replica }: Call, gid: string, withPayloads: boolean): Promise<Transaction> {
  const found = await replica.coordinator.storedOrPlanned(gid, () =>
    readTransaction(replica.store.reader, gid, withPayloads ? 'withPayloads' : 'withoutPayloads'),
  );
  if (found !== undefined) return found;
  const remembered = await readRemembered(replica.store.reader, gid);
  const text =
    remembered === undefined
      ? `there is no transaction with the gid ${shownValue(gid)}; a finished one is deleted when its retention ends`
      : rememberedText(remembered);
  const attempts = await attemptsText(replica, gid);
  throw new ApiError('NO_SUCH_THING', attempts === undefined ? text : `${text}. ${attempts}`);
}
