// What the archive and the scheduled backups add to the list of problems.

import type { ResponseOf } from '../../contract/index.ts';
import { spanText } from '../../engine/queries/index.ts';
import type { Problem, ProblemSource, Report } from '../../server/admin/problems/source.ts';
import type { ExportKind } from './commands.ts';
import { type ExportConfig, exportStatus } from './status.ts';

/** The same grace period as in the Prometheus rules. */
const OVERDUE_MS_MAX = 3_600_000;
const HOLDS = { upgrade: 'before the upgrade is finalized', quarantine: 'during the quarantine' };

export function exportProblems(config: () => ExportConfig): readonly ProblemSource[] {
  return (['archive', 'backup'] as const).map((area) => ({
    area,
    check: async (replica) =>
      config()[area].destination === ''
        ? undefined
        : exportReport(await exportStatus(replica, config()), area),
  }));
}

function exportReport(
  status: ResponseOf<'GET /v1/backup/status'>,
  use: ExportKind,
): Report | undefined {
  const { nowMs, hold, [use]: own } = status;
  if (own === null) return undefined;
  const { last, problem, dueMs } = own;
  const report = (severity: Problem['severity'], kind: string, message: string): Report => ({
    message,
    problems: [{ kind: `${use}_${kind}`, severity, message }],
  });
  if (hold !== null) return report('warning', 'suspended', `No ${use} is written ${HOLDS[hold]}.`);
  if (problem !== null)
    return report(
      'problem',
      'failing',
      `The ${use} has been failing for ${spanText(nowMs - problem.sinceMs)}, last on node ${problem.nodeId}: ${problem.message}.`,
    );
  if (dueMs !== null && nowMs - dueMs > OVERDUE_MS_MAX)
    return report(
      'problem',
      'overdue',
      `The next ${use} file was due ${spanText(nowMs - dueMs)} ago.`,
    );
  if (last !== null)
    return { message: `The latest file is ${spanText(nowMs - last.timeMs)} old.`, problems: [] };
  const message = 'No file has been written yet.';
  return use === 'backup' ? report('warning', 'missing', message) : { message, problems: [] };
}
