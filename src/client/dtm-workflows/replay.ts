// Detects nondeterminism in a dtm-style workflow, by comparing the steps of this run with those
// that earlier runs recorded. Pure. Each method describes the mismatch, or returns undefined.
//
// A step's kind, name and target URL must match. Its hash (of its payload or source code) may
// differ, because a payload may hold a timestamp and a function may have been fixed. But a hash
// that appears under another branch id shows that similar steps were inserted, removed or
// reordered.

import type { Progress } from './progress.ts';
import { describeStep, isSameStep, type StepIdentity } from './step-identity.ts';

/** Detects nondeterminism, by comparing this execution's steps with the recorded ones. */
export class Replay {
  readonly #progress: Progress;
  /** The branches on record that this run has reached, and whether each had its recorded hash. */
  readonly #visited = new Map<string, boolean>();

  constructor(progress: Progress) {
    this.#progress = progress;
  }

  visit(branchId: string, step: StepIdentity): string | undefined {
    const recorded = this.#progress.started.get(branchId);
    if (recorded !== undefined && !isSameStep(recorded, step)) {
      return `branch ${branchId} is on record as ${describeStep(recorded)}, but is now ${describeStep(step)}`;
    }
    const isUnchanged =
      recorded?.hash === undefined ||
      recorded.hash === step.hash ||
      (recorded.name !== undefined && step.name !== undefined);
    const isNew = !this.#progress.hasStarted(branchId);
    if (!isNew) this.#visited.set(branchId, isUnchanged);
    if (!isNew && isUnchanged) return undefined;
    if (isNew && this.#progress.phases.has('commit')) {
      return `branch ${branchId}, ${describeStep(step)}, is new, but the commit has begun`;
    }
    // A new step may repeat one that was replayed unchanged, as in a loop.
    return this.#describeMove(branchId, step, (id, { hash }) => {
      const visited = this.#visited.get(id);
      return hash === step.hash && (visited === false || (visited === undefined && !isNew));
    });
  }

  /**
   * Detects unnamed steps that share one function, as in a loop or a helper. Once the workflow's
   * code has changed, they cannot be matched with the recorded steps, so no pending one may run.
   */
  ambiguous(branchId: string, step: StepIdentity): string | undefined {
    if (step.workflow === undefined) return undefined;
    if (this.#progress.get(branchId, 'action') !== undefined) return undefined;
    for (const [id, recorded] of this.#progress.started) {
      if (id === branchId || recorded?.workflow === undefined) continue;
      if (recorded.hash !== step.hash || recorded.workflow === step.workflow) continue;
      return `branches ${id} and ${branchId} run the same function without a name, and the workflow has been edited since`;
    }
    return undefined;
  }

  /** Whether a new step is on record at an earlier branch, which this run has passed over. */
  skipped(branchId: string, step: StepIdentity): string | undefined {
    const isNamed = step.name !== undefined || step.target !== undefined;
    return this.#describeMove(
      branchId,
      step,
      (id, { hash }) => id < branchId && !this.#visited.has(id) && (isNamed || hash === step.hash),
    );
  }

  /**
   * After the function has ended: checks for unvisited recorded steps, and that the record has not
   * begun the opposite of `phase`.
   */
  mismatchAtEnd(phase: 'commit' | 'rollback'): string | undefined {
    for (const [branchId, recorded] of this.#progress.started) {
      if (this.#visited.has(branchId)) continue;
      const what = recorded === undefined ? '' : ` as ${describeStep(recorded)}`;
      return `branch ${branchId} is on record${what}, but the function ended without it`;
    }
    const other = phase === 'commit' ? 'rollback' : 'commit';
    if (!this.#progress.phases.has(other)) return undefined;
    return `the ${other} has begun, but the function now asks for a ${phase}`;
  }

  #describeMove(
    branchId: string,
    step: StepIdentity,
    matches: (id: string, recorded: StepIdentity) => boolean,
  ): string | undefined {
    for (const [id, recorded] of this.#progress.started) {
      if (id === branchId || recorded === undefined) continue;
      if (!isSameStep(recorded, step) || !matches(id, recorded)) continue;
      return `${describeStep(step)} is on record as branch ${id}, but is now branch ${branchId}`;
    }
    return undefined;
  }
}
