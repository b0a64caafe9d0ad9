// Serves the list of what needs an operator.

import type { ResponseOf } from '../../../contract/index.ts';
import { problemArea } from '../../../contract/problems.ts';
import type { Handlers } from '../call.ts';
import { clusterHealth } from '../overview.ts';
import { clusterReport, TARGET_PROBLEMS, transactionProblems } from './engine.ts';
import { type AreaReport, checkAll, isSevere, type Problem, type ProblemSource } from './source.ts';

export function problemHandlers(
  sources: readonly ProblemSource[],
): Pick<Handlers, 'GET /v1/problems'> {
  // It queries all members, so concurrent requests share one.
  let health: ReturnType<typeof clusterHealth> | undefined;
  return {
    'GET /v1/problems': async ({ patienceMs, limit }, call) => {
      const { replica, deps } = call;
      health ??= clusterHealth(replica, deps.settings.current.raft.electionTimeoutMs).finally(
        () => {
          health = undefined;
        },
      );
      const { cluster, stale } = await health;
      const all = [transactionProblems(patienceMs), TARGET_PROBLEMS, ...sources];
      const reports = stale ? [] : await call.read(() => checkAll(all, replica));
      return listOf([clusterReport(cluster), ...reports], limit);
    },
  };
}

function listOf(unordered: readonly AreaReport[], limit: number): ResponseOf<'GET /v1/problems'> {
  const reports = problemArea.options.flatMap((name) =>
    unordered.filter(({ area }) => area === name),
  );
  const entries = reports.flatMap(({ area, problems }) =>
    worstFirst(problems)
      .slice(0, limit)
      .map(({ subject = null, gids = [], ...rest }) => ({ area, ...rest, subject, gids })),
  );
  return {
    areas: reports.map(({ area, message, problems }) => ({
      area,
      state: worstFirst(problems)[0]?.severity ?? 'ok',
      message,
      count: problems.length,
    })),
    problems: worstFirst(entries),
  };
}

function worstFirst<P extends Pick<Problem, 'severity'>>(problems: readonly P[]): readonly P[] {
  return [...problems.filter(isSevere), ...problems.filter((problem) => !isSevere(problem))];
}
