// Tells a renamed step from an inserted one, before the new step runs. Pure.
//
// The function is replayed without effects, with a placeholder for each result that is not recorded.
// After an insertion, some placeholder gets it to every recorded step. After a rename none does.

import type { Workflow } from './definition.ts';
import { placeholdersOf } from './placeholders.ts';
import { isNamedIn, namePrefixesIn, type Step } from './steps.ts';
import type { JournalRow } from './wire.ts';

/** How far one replay with placeholders has got. */
export interface Lookahead {
  readonly unreached: ReadonlySet<string>;
  readonly taken: readonly string[];
  /** The function has returned, or goes on without end whatever the placeholders are. */
  readonly isComplete: boolean;
  /** A placeholder stood for a value, so the function may take another path with the real one. */
  readonly isGuessed: boolean;
}

export interface LookaheadDeps {
  readonly workflow: Workflow;
  /** The recorded steps that the function has not taken so far, in the order of the journal. */
  readonly unreached: readonly JournalRow[];
  /**
   * The steps that are about to run. If there are none, nothing is stopped, so every step that may
   * be skipped is reported.
   */
  readonly newNames: readonly string[];
  readonly likelyResults: readonly (string | undefined)[];
  readonly replayWith: (placeholder: unknown) => Promise<Lookahead>;
}

/**
 * The first recorded step that the function skips. Suppose it ends before all recorded steps with
 * every placeholder, including that step's own result. Then the new step counts as an inserted
 * guard, provided that the old name is still in the code.
 */
export async function skippedStep(deps: LookaheadDeps): Promise<JournalRow | undefined> {
  const { workflow, unreached, likelyResults, replayWith } = deps;
  let suspects = unreached;
  const passed = new Set(deps.newNames.length === 0 ? unreached : []);
  for (const placeholder of placeholdersOf(workflow, likelyResults)) {
    const ahead = await replayWith(placeholder);
    const lastReached = unreached.findLastIndex(({ name }) => !ahead.unreached.has(name));
    const isEarlyExit = ahead.isGuessed && lastReached < 0 && unreached.length > 1;
    for (const row of ahead.isComplete && !isEarlyExit
      ? unreached
      : unreached.slice(0, lastReached + 1))
      passed.add(row);
    suspects = suspects.filter(({ name }) => ahead.unreached.has(name));
    if (suspects.length === 0 || !ahead.isGuessed) break;
  }
  // Later steps are checked when the function gets closer to them.
  const isGone = (row: JournalRow): boolean =>
    row === unreached[0] && !isStillInCode(deps, row.name);
  return suspects.find((row) => passed.has(row) || isGone(row));
}

interface StepState {
  readonly step: Step;
  readonly isBegun: boolean;
  readonly isDelivered: boolean;
}

/**
 * The step that gets the next placeholder. A deadline must not win its race against the recorded
 * steps, so new work goes first, then the newest timer, and last what was open in the journal.
 */
export function nextToSkip<One extends StepState>(taken: readonly One[]): One | undefined {
  const pending = taken.filter(({ isDelivered }) => !isDelivered);
  const added = pending.filter(({ isBegun }) => !isBegun);
  return added.find(({ step }) => step.work !== undefined) ?? added.at(-1) ?? pending.at(-1);
}

/**
 * Whether the source still has the name or its prefix. A prefix that a new step shares does not
 * count.
 */
function isStillInCode({ workflow, newNames }: LookaheadDeps, name: string): boolean {
  const isOwnPrefix = (prefix: string): boolean =>
    name.startsWith(prefix) && !newNames.some((other) => other.startsWith(prefix));
  return isNamedIn(workflow, name) || namePrefixesIn(workflow).some(isOwnPrefix);
}
