// Detects incompatible changes to a workflow's code. When a replay of the workflow function calls
// new steps before it has reached all steps recorded in its journal, this decides whether the new
// ones may run: an inserted step may, a renamed one would repeat work (changes.ts). Pure.

import type { Workflow } from '../../definition.ts';
import type { Step } from '../../steps/steps.ts';
import type { JournalRow } from '../../wire.ts';
import {
  insertedStepProblem,
  isListedAsChanged,
  renamedStepProblem,
  skippedStepMessage,
} from '../changes.ts';
import type { Journal, Result } from '../journal.ts';
import { isMarker } from '../patches.ts';
import { type Lookahead, skippedStep } from './lookahead.ts';

/**
 * Replays a copy of the execution without side effects, with `placeholder` for every result that is
 * not recorded (lookahead.ts).
 */
type LookAhead = (placeholder: unknown, endsAtInsertion: boolean) => Promise<Lookahead>;

/** Decides whether steps that a deploy has added may run before a workflow's recorded steps. */
export class DeployCheck {
  readonly #workflow: Workflow;
  readonly #journal: Journal;
  readonly #lookAhead: LookAhead;
  /** New steps that a lookahead has shown to be insertions. They need no lookahead of their own. */
  readonly #inserted = new Set<string>();

  constructor(workflow: Workflow, journal: Journal, lookAhead: LookAhead) {
    this.#workflow = workflow;
    this.#journal = journal;
    this.#lookAhead = lookAhead;
  }

  /**
   * Returns why the `added` steps must not run before the recorded steps that the replay has not
   * reached (`notRequested`), or undefined. `hasMetPatch`: the replay has called `flow.patched()`.
   */
  async checkNewSteps(
    added: readonly Step[],
    notRequested: readonly JournalRow[],
    hasMetPatch: boolean,
  ): Promise<string | undefined> {
    const workflow = this.#workflow;
    const unreached = notRequested.filter(({ name }) => !isListedAsChanged(workflow, name));
    if (unreached.length === 0) return undefined;
    // Using `flow.patched()` implies strict mode, which forbids insertions. Otherwise workers with
    // and without the patch would mistake each other's steps for insertions.
    const hasPatch = hasMetPatch || [...this.#journal.recorded.values()].some(isMarker);
    const isStrict = workflow.strict === true || hasPatch;
    for (const step of added) {
      const change =
        renamedStepProblem(workflow, step, unreached) ??
        (isStrict ? insertedStepProblem(workflow, step, unreached[0]) : undefined);
      if (change !== undefined) return change;
    }
    if (added.length > 0 && added.every(({ name }) => this.#inserted.has(name))) return undefined;
    const results = unreached.map(({ name }) => this.#journal.results.get(name));
    const skipped = await skippedStep({
      workflow,
      unreached,
      newNames: added.map(({ name }) => name),
      // A renamed step probably returns what the recorded one did, and an inserted step what its
      // last iteration did.
      likelyResults: [
        results.find(hasValue)?.data,
        [...this.#journal.results.values()].findLast(hasValue)?.data,
      ],
      replayWith: async (placeholder) => {
        const ahead = await this.#lookAhead(placeholder, isStrict && added.length === 0);
        if (unreached.every(({ name }) => !ahead.unreached.has(name)))
          for (const name of ahead.requested) this.#inserted.add(name);
        return ahead;
      },
    });
    return skipped && skippedStepMessage(skipped, added[0]?.name);
  }
}

function hasValue(result: Result | undefined): boolean {
  return result?.status === 'succeed' && Boolean(result.data);
}
