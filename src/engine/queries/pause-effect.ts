// Counts what a pause rule affects: the unfinished transactions that it selects, and their descendants.

import type { TimeSlice } from '../../base/time-slice.ts';
import { unfinishedOf } from '../descriptions/index.ts';
import { isGranted } from '../execution/index.ts';
import {
  deadlineOf,
  isGoingForward,
  isOpenStep,
  isPausable,
  isPivot,
  isUnsentStep,
  leaseHolder,
  pivotsOf,
} from '../patterns/index.ts';
import {
  RuleIndex,
  readRemembered,
  type Selector,
  type StateReader,
  selectionOf,
} from '../state/index.ts';
import { readListed } from '../store/index.ts';
import {
  type BranchProgress,
  isFinal,
  keyStateOf,
  lacksPermit,
  restartedAs,
  successorGidOf,
  type Transaction,
} from '../transaction/index.ts';
import { searchTransactions } from './search.ts';

export interface PauseEffect {
  /** The transactions that begin no further step, including descendants. */
  count: number;
  descendantCount: number;
  /** The matches that go on, because they are of another kind or are rolling back. */
  unaffectedCount: number;
  /** The steps of workflows that workers have been allowed to start, and have not reported. */
  grantedCount: number;
  /** The steps that may have been sent, and are followed to their outcome. */
  inDoubtCount: number;
  /** The transactions whose pivot has succeeded, and whose steps after it have not all run. */
  unbookedCount: number;
  /**
   * The other transactions whose pivot was granted or may have been sent. If that pivot succeeds,
   * the pause holds back the steps after it.
   */
  payingCount: number;
  timeoutCount: number;
  firstTimeoutMs: number | undefined;
  readonly sampleGids: string[];
  /** False: there were too many to read, so the counts are lower bounds. */
  isComplete: boolean;
}

interface Scan {
  readonly reader: () => StateReader;
  readonly nowMs: number;
  readonly timeSlice: TimeSlice;
}

const SAMPLES_MAX = 10;
const PAGE_LENGTH = 500;
const READS_MAX = 200_000;

export async function pauseEffectOf(selector: Selector, scan: Scan): Promise<PauseEffect> {
  const effect: PauseEffect = {
    count: 0,
    descendantCount: 0,
    unaffectedCount: 0,
    grantedCount: 0,
    inDoubtCount: 0,
    unbookedCount: 0,
    payingCount: 0,
    timeoutCount: 0,
    firstTimeoutMs: undefined,
    sampleGids: [],
    isComplete: true,
  };
  const rule = new RuleIndex([selector]);
  let readCount = 0;
  const visit = async (transaction: Transaction, isDescendant: boolean): Promise<void> => {
    add(effect, transaction, isDescendant);
    for (const gid of runningChildrenOf(transaction)) {
      effect.isComplete &&= readCount < READS_MAX;
      if (!effect.isComplete) return;
      readCount += 1;
      await scan.timeSlice.yieldIfOver();
      const child = await readListed(scan.reader(), gid);
      // The search finds a child that matches by itself.
      if (child && !isFinal(child.state.status) && rule.match(child.definition) === undefined)
        await visit(child, true);
    }
  };
  for await (const { transactions, scanned } of matchesOf(selector, scan)) {
    effect.isComplete &&= readCount < READS_MAX;
    if (!effect.isComplete) break;
    readCount += Math.max(1, scanned);
    for (const transaction of transactions) await visit(transaction, false);
  }
  return effect;
}

interface Page {
  readonly transactions: readonly Transaction[];
  readonly scanned: number;
}

async function* matchesOf(selector: Selector, scan: Scan): AsyncGenerator<Page> {
  const { reader, nowMs, timeSlice } = scan;
  const { kind, value } = selectionOf(selector);
  if (kind === 'gid') {
    const found = await readSelected(reader, value);
    const isOpen = found !== undefined && !isFinal(found.state.status);
    yield { transactions: isOpen ? [found] : [], scanned: 1 };
    return;
  }
  const filter = unfinishedOf(kind === 'name' ? { name: value } : { labels: [value] });
  for (let cursor: string | undefined = ''; cursor !== undefined; ) {
    const search = { filter, cursor, limit: PAGE_LENGTH, nowMs, timeSlice };
    const page: Awaited<ReturnType<typeof searchTransactions>> = await searchTransactions(
      reader,
      search,
    );
    if (page !== undefined) yield page;
    cursor = page?.cursor;
  }
}

/** The rule for a gid also selects the workflows that restarts have derived from it. */
async function readSelected(
  reader: Scan['reader'],
  first: string,
): Promise<Transaction | undefined> {
  for (let gid = first; ; gid = successorGidOf(gid)) {
    const found = await readListed(reader(), gid);
    const isRestarted = found
      ? restartedAs(found)
      : (await readRemembered(reader(), gid))?.isRestarted;
    if (isRestarted !== undefined) continue;
    return gid === first || found?.definition.options.extensions?.restartOf === first
      ? found
      : undefined;
  }
}

function runningChildrenOf({ definition, state }: Transaction): readonly string[] {
  return state.branches.flatMap(({ status, details }, row) =>
    status === 'prepared' && definition.branches[row]?.op === 'child' && !details?.report
      ? (details?.child ?? [])
      : [],
  );
}

function add(effect: PauseEffect, transaction: Transaction, isDescendant: boolean): void {
  const { definition, state } = transaction;
  const isAwaitingSubmit = definition.kind !== 'typedWorkflow' && state.status === 'prepared';
  if (!isPausable(transaction) || !(isGoingForward(transaction) || isAwaitingSubmit)) {
    effect.unaffectedCount += 1;
    return;
  }
  effect.count += 1;
  if (isDescendant) effect.descendantCount += 1;
  if (effect.sampleGids.length < SAMPLES_MAX) effect.sampleGids.push(state.gid);
  let isPaying = false;
  for (const [row, progress] of state.branches.entries()) {
    if (!isOpenStep(transaction, row)) continue;
    const isUnsent = isUnsentStep(transaction, row);
    const isInWorker = isGrantedToWorker(transaction, progress, isUnsent);
    if (isInWorker) effect.grantedCount += 1;
    else if (!isUnsent) effect.inDoubtCount += 1;
    isPaying ||= isPivot(progress) && (isInWorker || !isUnsent);
  }
  const { hasPassed, hasUncommitted } = pivotsOf(state);
  if (hasUncommitted) effect.unbookedCount += 1;
  else if (isPaying) effect.payingCount += 1;
  const timeoutMs = timeoutMsOf(transaction, hasPassed);
  if (timeoutMs === undefined) return;
  effect.timeoutCount += 1;
  effect.firstTimeoutMs = Math.min(effect.firstTimeoutMs ?? timeoutMs, timeoutMs);
}

function isGrantedToWorker(
  workflow: Transaction,
  progress: BranchProgress,
  isUnsent: boolean,
): boolean {
  if (workflow.definition.kind !== 'typedWorkflow') return false;
  if (progress.key !== undefined) return keyStateOf(progress.key).kind === 'issued';
  if (!isUnsent || progress.details?.paused !== undefined) return false;
  const isDue = (progress.retryAtMs ?? 0) <= workflow.state.updateTimeMs && !lacksPermit(progress);
  return isGranted(progress) || (isDue && leaseHolder(workflow) !== undefined);
}

/** A message's timeout only starts its check-back, and a saga has none after its pivot. */
function timeoutMsOf(transaction: Transaction, hasPassedPivot: boolean): number | undefined {
  const { definition, state } = transaction;
  if (definition.kind === 'typedWorkflow') return deadlineOf(transaction);
  if (definition.kind === 'msg' || definition.timeoutMs === undefined || hasPassedPivot)
    return undefined;
  return state.createTimeMs + definition.timeoutMs;
}
