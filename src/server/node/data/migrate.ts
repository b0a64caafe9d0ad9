// `assent-node data migrate`: converts data directories of Assent 0.1 or 0.2. If they may lack
// something that their cluster acknowledged, the new cluster starts in quarantine: it calls no
// service until an operator releases it.

import {
  BackupError,
  type DataDeps,
  type ImportRecord,
  importCluster,
  type NewNode,
} from '../../../engine/backup/index.ts';
import { type LegacyCluster, openLegacyCluster } from '../../../engine/legacy/index.ts';
import { isFinal } from '../../../engine/transaction/index.ts';
import type { DataCommand } from '../command-line.ts';
import { createdLine, positionLines, possibleLossLines, QUARANTINE_LINE } from './texts.ts';

export interface MigrationDeps extends DataDeps {
  readonly print: (lines: readonly string[]) => void;
  /** Sets what the next progress report says. */
  readonly describe: (text: string) => void;
  /** Creates and locks the new data directory. */
  readonly prepareTarget: () => Promise<void>;
}

const MINUTE_MS = 60_000;

export async function migrate(
  deps: MigrationDeps,
  command: DataCommand,
  target: NewNode,
): Promise<void> {
  deps.describe('reading the old data');
  const source = await openLegacyCluster(deps, [command.path, ...(command.morePaths ?? [])]);
  try {
    const { meta, storedIndex, problems } = source;
    if (meta.index === 0) {
      throw new BackupError('DATA_REFUSED', `${source.directory} has no log entry to migrate`);
    }
    deps.print([
      `source        ${source.directory}`,
      ...positionLines(source, Date.now()),
      `replayed      ${meta.index - storedIndex} log entries`,
    ]);
    const count = await countRecords(deps, source);
    deps.print([
      `transactions  ${count.transactionCount}, of which ${count.unfinishedCount} unfinished`,
      `topics        ${count.topicCount}`,
      ...problems,
    ]);
    const isComplete = source.missingCount === 0 && problems.length === 0;
    if (!isComplete) {
      deps.print(possibleLossLines(source, count));
      requireConfirmation(source, command);
    }
    await deps.prepareTarget();
    const total = count.transactionCount + count.topicCount;
    const records = withProgress(source.records(), (done) =>
      deps.describe(done < total ? `converted ${done} of ${total} records` : 'writing the state'),
    );
    const quarantine = isComplete ? undefined : source;
    await importCluster(deps, { position: meta, records, quarantine }, target);
    deps.print([
      '',
      createdLine(target),
      isComplete
        ? 'It has everything that the old cluster acknowledged. Never start the old nodes again once it runs.'
        : QUARANTINE_LINE,
    ]);
  } finally {
    await source.close();
  }
}

async function countRecords(deps: MigrationDeps, source: LegacyCluster) {
  const count = { transactionCount: 0, unfinishedCount: 0, lastMinuteCount: 0, topicCount: 0 };
  const report = (done: number): void => deps.describe(`checked ${done} records`);
  for await (const record of withProgress(source.records(), report)) {
    if ('topic' in record) {
      count.topicCount += 1;
      continue;
    }
    const { status, createTimeMs } = record.transaction.state;
    count.transactionCount += 1;
    if (!isFinal(status)) count.unfinishedCount += 1;
    if (createTimeMs > source.meta.timeMs - MINUTE_MS) count.lastMinuteCount += 1;
  }
  return count;
}

async function* withProgress(
  records: AsyncIterable<ImportRecord>,
  report: (done: number) => void,
): AsyncGenerator<ImportRecord, void> {
  let done = 0;
  for await (const record of records) {
    yield record;
    done += 1;
    report(done);
  }
}

function requireConfirmation(
  { problems, missingCount }: LegacyCluster,
  command: DataCommand,
): void {
  if (problems.length > 0 && !command.acceptsDamage) {
    throw new BackupError(
      'DATA_REFUSED',
      'the old data is damaged, so more may be lost than these numbers say. Nothing was changed. Name a majority of the nodes without the damaged one; if there is none, add --accept-damage.',
    );
  }
  if (command.acceptsDataLoss) return;
  const advice =
    missingCount === 0
      ? 'To migrate what is left'
      : `These nodes are not a majority, so they may lack acknowledged transactions. Name the directories of ${missingCount} more. If those are lost`;
  throw new BackupError('NOT_AGREED', `nothing was changed. ${advice}, add --accept-data-loss.`);
}
