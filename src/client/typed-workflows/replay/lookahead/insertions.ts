// Decides whether the new steps that `changedSteps` lists were inserted before recorded steps, and
// may run, or replace them. For `replayWorkflows`, it also finds the steps that new code will skip.

import type { JournalRow } from '../../wire-types.ts';
import { skippedStepMessage } from '../changes.ts';
import type { Result } from '../journal.ts';
import type { Replayer } from '../replayer.ts';
import { skippedStep } from './lookahead.ts';
import { trialReplay } from './trial.ts';

export class Insertions {
  readonly #replayer: Replayer;
  /** New steps that a trial replay has shown to be insertions. They need none of their own. */
  readonly #inserted = new Set<string>();

  constructor(replayer: Replayer) {
    this.#replayer = replayer;
  }

  /** Why the new steps must not run before the recorded steps in `unreached`, or undefined. */
  async problem(
    added: readonly string[],
    unreached: readonly JournalRow[],
  ): Promise<string | undefined> {
    if (added.length > 0 && added.every((name) => this.#inserted.has(name))) return undefined;
    const { workflow, journal } = this.#replayer;
    const results = unreached.map(({ name }) => journal.results.get(name));
    const skipped = await skippedStep({
      workflow,
      unreached,
      newNames: added,
      // A renamed step probably returns what the recorded one did, and an inserted step what its
      // last iteration did.
      likelyResults: [
        results.find(hasValue)?.data,
        [...journal.results.values()].findLast(hasValue)?.data,
      ],
      replayWith: async (placeholder) => {
        const ahead = await trialReplay(this.#replayer, placeholder, added.length === 0);
        if (unreached.every(({ name }) => !ahead.unreached.has(name)))
          for (const name of ahead.requested) this.#inserted.add(name);
        return ahead;
      },
    });
    return skipped && skippedStepMessage(skipped, added[0]);
  }
}

function hasValue(result: Result | undefined): boolean {
  return result?.status === 'succeed' && Boolean(result.data);
}
