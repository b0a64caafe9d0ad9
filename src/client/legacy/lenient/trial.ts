// A replay with a placeholder for each missing result, until the function has requested every
// recorded step. It tells an inserted step from a renamed one (lookahead.ts), and runs nothing.

import { isListedAsChanged } from '../../typed-workflows/replay/changes.ts';
import { endingOfError } from '../../typed-workflows/replay/ending.ts';
import { NO_HOST } from '../../typed-workflows/replay/host.ts';
import { Replayer, SKIPPED_MAX } from '../../typed-workflows/replay/replayer.ts';
import { type Lookahead, nextForPlaceholder } from './lookahead.ts';

export async function trialReplay(
  { workflow, gid, journal, inputJson }: Replayer,
  placeholder: unknown,
  endsAtInsertion: boolean,
): Promise<Lookahead> {
  const trial = new Replayer(workflow, gid, NO_HOST, journal.copy());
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
