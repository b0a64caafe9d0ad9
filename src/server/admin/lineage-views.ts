// The parent, the children and the earlier runs of a typed workflow, as the /v1 API shows them.
// Pure. Continue-as-new starts the next run. `generation` is a run's number, and `runOf` marks the
// record of an earlier run with its workflow's gid.

import type { ResponseOf } from '../../contract/index.ts';
import { gidOfRun, restartedAs, type Transaction } from '../../engine/transaction/index.ts';

type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;
type Row = Detail['rows'][number];

const EARLIER_RUNS_MAX = 10;

export function lineageView(
  transaction: Transaction,
): Pick<Detail, 'run' | 'runOf' | 'parentGid' | 'restartOf' | 'restartedAs'> {
  const { lineage } = transaction.state;
  if (lineage === undefined) return {};
  const { generation, runOf, parent } = lineage;
  return {
    run: generation ?? (runOf === undefined ? undefined : 1),
    runOf,
    parentGid: parent?.gid,
    restartOf: transaction.definition.options.extensions?.restartOf,
    restartedAs: restartedAs(transaction),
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

/**
 * Amends the engine's explanation for an earlier run, or for a stuck child workflow. The engine
 * looks at one transaction only, so it cannot know of the child.
 */
export function withLineage(
  explanation: Detail['explanation'],
  transaction: Transaction,
  children: Detail['awaitedChildren'],
): Detail['explanation'] {
  const { lineage } = transaction.state;
  const successor = restartedAs(transaction);
  if (successor !== undefined) {
    const sentence = `${explanation.sentence} An operator has restarted it as ${successor}.`;
    return { ...explanation, sentence };
  }
  if (lineage?.runOf !== undefined) {
    const sentence = `This is run ${lineage.generation ?? 1} of ${lineage.runOf}, which has continued as new.`;
    return { ...explanation, sentence };
  }
  const stuckGid = children?.find((child) => child.stuckGid !== undefined)?.stuckGid;
  if (stuckGid === undefined || explanation.unblock !== null) return explanation;
  const unblock = `${stuckGid} is no longer stuck`;
  // The last clause says what needs to be done.
  const before = explanation.sentence.slice(0, explanation.sentence.lastIndexOf('; '));
  return { ...explanation, sentence: `${before}; it continues when ${unblock}.`, unblock };
}
