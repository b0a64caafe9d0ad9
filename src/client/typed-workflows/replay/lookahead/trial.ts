// A replay with a placeholder for each missing result, until the function has requested every
// recorded step. It tells an inserted step from a renamed one (lookahead.ts), and runs nothing.

import type { JournalRow } from '../../wire-types.ts';
import { isListedAsChanged } from '../changes.ts';
import { endingOfError } from '../ending.ts';
import { NO_HOST } from '../host.ts';
import { Journal } from '../journal.ts';
import { Replayer, SKIPPED_MAX } from '../replayer.ts';
import { type Lookahead, nextForPlaceholder } from './lookahead.ts';

export async function trialReplay(
  { workflow, gid, journal, inputJson }: Replayer,
  placeholder: unknown,
  endsAtInsertion: boolean,
): Promise<Lookahead> {
  const trial = new Replayer(workflow, gid, NO_HOST, copyOf(journal));
  let isGuessed = false;
  await trial.start(inputJson).catch((error: unknown) => trial.end(endingOfError(error)));
  await trial.replayAll();
  // The last recorded step is the most likely to be still missing.
  const missingRows = trial.unreached().toReversed();
  while (trial.ending === undefined && trial.skippedCount < SKIPPED_MAX) {
    const next = nextForPlaceholder(trial.steps());
    if (next === undefined || missingRows.every(({ name }) => trial.find(name) !== undefined))
      break;
    if (endsAtInsertion && !next.isBegun && !isListedAsChanged(workflow, next.step.name)) break;
    const { schema, work, begin } = next.step;
    const hasValue =
      schema !== undefined || typeof work?.action === 'function' || begin.type === 'child';
    isGuessed ||= hasValue;
    await trial.skip(next, hasValue ? placeholder : undefined);
  }
  trial.close();
  const isEndless = trial.skippedCount === SKIPPED_MAX && !isGuessed;
  return {
    unreached: new Set(trial.unreached().map(({ name }) => name)),
    requested: trial.steps().map(({ step }) => step.name),
    isComplete: isEndless || trial.ending?.kind === 'returned',
    isGuessed,
  };
}

/** A result of this run that has no timestamp yet gets the latest known time. */
function copyOf(original: Journal): Journal {
  // Sets `has_compensation` on every row, so that the replay checks only the order of steps.
  const journal = Array.from(
    original.recorded.values(),
    (row): JournalRow => ({ ...row, has_compensation: true }),
  );
  for (const [name, data] of original.signals)
    journal.push({ op: 'signal', name, status: 'succeed', data });
  for (const result of original.results.values()) {
    const nowMs =
      original.times.get(result.name) ?? (result as JournalRow).now_ms ?? original.latestMs;
    journal.push({ ...result, op: 'result', now_ms: nowMs });
  }
  const copy = new Journal();
  copy.merge({ status: 'prepared', generation: original.generation, run: { journal } });
  copy.startMs = original.startMs;
  copy.scheduledMs = original.scheduledMs;
  return copy;
}
