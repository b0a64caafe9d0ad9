// Decides, before a workflow's new step runs, whether a deploy has inserted it (safe) or has
// renamed a recorded step (which would repeat that work). Pure.
//
// The workflow function is replayed without side effects, with a placeholder value for each result
// that its journal (the recorded steps) lacks. After an insertion, some placeholder leads the
// function to every recorded step. After a rename none does.

import type { Workflow } from '../../definition.ts';
import type { Step } from '../../steps/steps.ts';
import type { JournalRow } from '../../wire-types.ts';
import { placeholdersOf } from './placeholders.ts';

/** How far one replay with placeholders has got. */
export interface Lookahead {
  /** The names of the recorded steps that the replay did not reach. */
  readonly unreached: ReadonlySet<string>;
  /** The names of all steps that the function requested. */
  readonly requested: readonly string[];
  /** The function has returned, or loops forever whatever the placeholders are. */
  readonly isComplete: boolean;
  /** A placeholder replaced a result, so the function may take another path with the real one. */
  readonly isGuessed: boolean;
}

export interface LookaheadDeps {
  readonly workflow: Workflow;
  /** The recorded steps that the function has not reached so far, in the order of the journal. */
  readonly unreached: readonly JournalRow[];
  /**
   * The new steps that are about to run, all listed in `changedSteps`. If there are none, a report blocks no step, so every
   * recorded step that may be skipped is reported.
   */
  readonly newNames: readonly string[];
  /** Recorded results of other steps, to try as placeholders. */
  readonly likelyResults: readonly (string | undefined)[];
  readonly replayWith: (placeholder: unknown) => Promise<Lookahead>;
}

/**
 * Returns the first recorded step that the function skips, which suggests a rename.
 */
export async function skippedStep(deps: LookaheadDeps): Promise<JournalRow | undefined> {
  const { workflow, unreached, newNames, likelyResults, replayWith } = deps;
  let suspects = unreached;
  const bypassed = new Set(newNames.length === 0 ? unreached : []);
  for (const placeholder of placeholdersOf(workflow, likelyResults)) {
    const replay = await replayWith(placeholder);
    const lastReached = unreached.findLastIndex(({ name }) => !replay.unreached.has(name));
    const isEarlyExit = replay.isGuessed && lastReached < 0 && unreached.length > 1;
    for (const row of replay.isComplete && !isEarlyExit
      ? unreached
      : unreached.slice(0, lastReached + 1))
      bypassed.add(row);
    suspects = suspects.filter(({ name }) => replay.unreached.has(name));
    if (suspects.length === 0 || !replay.isGuessed) break;
  }
  // Later steps are checked when the function gets closer to them.
  return suspects.find((row) => bypassed.has(row));
}

interface StepState {
  readonly step: Step;
  /** The step's start is recorded, or is about to be. */
  readonly isBegun: boolean;
  /** The function has received the step's result, or does not wait for one. */
  readonly isDelivered: boolean;
}

/**
 * Chooses the pending step that gets the next placeholder. A timeout must not win its race against
 * the recorded steps. So a new step that does work goes first, then the newest new timer, and last
 * a step that the journal has as started.
 */
export function nextForPlaceholder<One extends StepState>(
  requested: readonly One[],
): One | undefined {
  const pending = requested.filter(({ isDelivered }) => !isDelivered);
  const added = pending.filter(({ isBegun }) => !isBegun);
  return added.find(({ step }) => step.work !== undefined) ?? added.at(-1) ?? pending.at(-1);
}
