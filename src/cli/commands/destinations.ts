// `assent backup status` and `assent archive status`. A destination is the folder or S3 bucket to
// which scheduled backups, or expired transactions (the archive), are written.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { durationText, pluralize, timeText } from '../text.ts';

type Status = ResponseOf<'GET /v1/backup/status'>;
type DestinationKind = 'archive' | 'backup';

/** The same grace period as in the Prometheus alert rules. */
const OVERDUE_MS_MAX = 3_600_000;
/** Why writing is suspended, by the status's `hold`. Quarantine follows a restore from a backup. */
const HOLD_MESSAGES = {
  upgrade: 'Nothing is written before the upgrade is finalized.',
  quarantine: 'Nothing is written during the quarantine.',
};
const DISABLED_MESSAGES = {
  archive: 'There is no archive, because archive.destination is not set.',
  backup: 'No backups are scheduled, because backup.destination is not set.',
};

/** Summarizes a destination's health. Returns undefined if no destination is set. */
export function conditionOf(status: Status, kind: DestinationKind) {
  const { nowMs, hold, [kind]: destinationStatus } = status;
  if (destinationStatus === null) return undefined;
  const { last, problem, dueMs } = destinationStatus;
  const ago = (timeMs: number) => durationText(nowMs - timeMs);
  if (hold !== null) return { state: 'warning', message: HOLD_MESSAGES[hold] } as const;
  if (problem !== null) {
    const message = `It has been failing for ${ago(problem.sinceMs)}, last on node ${problem.nodeId}: ${problem.message}.`;
    return { state: 'problem', message } as const;
  }
  if (dueMs !== null && nowMs - dueMs > OVERDUE_MS_MAX)
    return { state: 'problem', message: `The next file was due ${ago(dueMs)} ago.` } as const;
  if (last !== null)
    return { state: 'ok', message: `The latest file is ${ago(last.timeMs)} old.` } as const;
  const state = kind === 'backup' ? 'warning' : 'ok';
  return { state, message: 'No file has been written yet.' } as const;
}

function purposeOf({ backup }: Status, kind: DestinationKind, destination: string): string {
  return kind === 'backup' && backup !== null
    ? `${backup.incremental ? 'Incremental backups' : 'Backups'} go to ${destination} on the schedule "${backup.schedule}", and ${pluralize(backup.keep, 'is', 'are')} kept.${backup.recipients ? ' They are encrypted.' : ''}`
    : `Transactions go to ${destination} before they are deleted.`;
}

function statusCommand(kind: DestinationKind, summary: string) {
  return command({
    name: `${kind} status`,
    summary,
    details: 'Exits with code 5 if the last attempt failed, or a file is an hour late.',
    prints: ['GET /v1/backup/status'],
    run: (_input, { cluster }) => cluster.call('GET /v1/backup/status', {}),
    show(status, view) {
      const destinationStatus = status[kind];
      if (destinationStatus === null) return DISABLED_MESSAGES[kind];
      const { destination, last, dueMs } = destinationStatus;
      return [
        purposeOf(status, kind, destination),
        view.wrapped(conditionOf(status, kind)?.message ?? ''),
        last !== null &&
          `Node ${last.nodeId} has written ${last.file} (${pluralize(last.bytes, 'byte')}).`,
        dueMs !== null && `The next file is due at ${timeText(dueMs)}.`,
      ];
    },
    exit: (status) => (conditionOf(status, kind)?.state === 'problem' ? 'unhealthy' : 'ok'),
  });
}

export const DESTINATION_COMMANDS = [
  statusCommand('archive', 'Show the destination and status of the archive.'),
  statusCommand('backup', 'Show the latest scheduled backup, and when the next is due.'),
];
