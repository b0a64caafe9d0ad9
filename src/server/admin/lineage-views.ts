// The parent, the children and the earlier runs of a durable workflow, as /v1 shows them. Pure.

import type { AnswerOf } from '../../contract/index.ts';
import { gidOfRun, type Transaction } from '../../engine/transaction/index.ts';

type Detail = AnswerOf<'GET /v1/transactions/{gid}'>;
type Row = Detail['rows'][number];

const EARLIER_RUNS_MAX = 10;
/** Each is one more read for a response. */
const CHILDREN_READ_MAX = 50;

export function lineageView({
  state: { lineage },
}: Transaction): Pick<Detail, 'run' | 'runOf' | 'parentGid'> {
  if (lineage === undefined) return {};
  const { generation, runOf, parent } = lineage;
  return {
    run: generation ?? (runOf === undefined ? undefined : 1),
    runOf,
    parentGid: parent?.gid,
  };
}

export function earlierRunsView({ state: { gid, lineage } }: Transaction): Detail['earlierRuns'] {
  const { generation = 1, runOf = gid } = lineage ?? {};
  if (generation === 1) return undefined;
  return Array.from({ length: Math.min(EARLIER_RUNS_MAX, generation - 1) }, (_, back) => {
    const run = generation - 1 - back;
    return { run, gid: gidOfRun(runOf, run) };
  });
}

export function rowDetailsView({
  details,
}: Transaction['state']['branches'][number]): Pick<
  Row,
  'childGid' | 'cleanup' | 'inherited' | 'exhausted'
> {
  if (details === undefined) return {};
  const { child, isCleanup, isInherited, isExhausted } = details;
  return { childGid: child, cleanup: isCleanup, inherited: isInherited, exhausted: isExhausted };
}

/** The children that hold the workflow up: those that run, and those that it has told to end. */
export function awaitedChildren({ state }: Transaction, rows: readonly Row[]): readonly string[] {
  const gids = new Set<string>();
  for (const { row, op, status, awaited, childGid } of rows) {
    if (childGid === undefined || status !== 'prepared') continue;
    if (op === 'child' ? awaited : state.branches[row]?.details?.isTold) gids.add(childGid);
    if (gids.size === CHILDREN_READ_MAX) break;
  }
  return [...gids];
}
