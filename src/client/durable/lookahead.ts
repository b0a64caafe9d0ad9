// Tells a renamed step from an inserted one, before the new step runs. Pure.
//
// The function is replayed without effects, with a placeholder for each result that is not recorded.
// After an insertion it still gets to every recorded step. After a rename it passes one by.

import type { Workflow } from './definition.ts';
import { recordedValue } from './results.ts';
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

export interface LookaheadParts {
  readonly workflow: Workflow;
  /** The recorded steps that the function has not taken so far, in the order of the journal. */
  readonly unreached: readonly JournalRow[];
  /** Empty: no step is about to run. Nothing is stopped then, so any doubt counts. */
  readonly newNames: readonly string[];
  /** Of the first unreached step that has succeeded. A renamed step would return the like. */
  readonly likelyResult: string | undefined;
  readonly replayWith: (placeholder: unknown) => Promise<Lookahead>;
}

/** The first recorded step that the function skips. An exception in a replay is no evidence. */
export async function skippedStep(parts: LookaheadParts): Promise<JournalRow | undefined> {
  const { unreached, likelyResult, replayWith } = parts;
  let suspects = unreached;
  const isForecast = parts.newNames.length === 0;
  const isStillInCode = codeSearchOf(parts);
  const passed = new Set(isForecast ? unreached : []);
  for (const placeholder of [undefined, {}, recordedValue(likelyResult)]) {
    const ahead = await replayWith(placeholder);
    const lastReached = unreached.findLastIndex(({ name }) => !ahead.unreached.has(name));
    for (const row of ahead.isComplete ? unreached : unreached.slice(0, lastReached + 1))
      passed.add(row);
    const mayBeAhead = ahead.isGuessed && !isForecast;
    suspects = suspects.filter(
      ({ name }) => ahead.unreached.has(name) && !(mayBeAhead && isStillInCode(name)),
    );
    if (suspects.length === 0 || !ahead.isGuessed) break;
  }
  return suspects.find((row) => passed.has(row));
}

interface Pending {
  readonly step: Step;
  readonly isBegun: boolean;
  readonly isDelivered: boolean;
}

/**
 * The step that gets the next placeholder. A deadline must not win its race against the recorded
 * steps, so new work goes first, then the newest timer, and last what was open in the journal.
 */
export function nextToSkip<One extends Pending>(taken: readonly One[]): One | undefined {
  const pending = taken.filter(({ isDelivered }) => !isDelivered);
  const added = pending.filter(({ isBegun }) => !isBegun);
  return added.find(({ step }) => step.work !== undefined) ?? added.at(-1) ?? pending.at(-1);
}

/** A prefix that a new step shares may be all that is left of the old name. */
function codeSearchOf({ workflow, newNames }: LookaheadParts): (name: string) => boolean {
  const prefixes = namePrefixesIn(workflow).filter(
    (prefix) => !newNames.some((name) => name.startsWith(prefix)),
  );
  return (name) => isNamedIn(workflow, name) || prefixes.some((prefix) => name.startsWith(prefix));
}
