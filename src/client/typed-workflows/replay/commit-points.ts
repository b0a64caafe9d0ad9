// The commit points of one execution of a workflow function. `flow.commit()` makes the steps that
// have succeeded final, so that a rollback does not compensate them. A commit is not a step: the
// journal (the workflow's recorded steps) only flags which steps are final. So a deploy can add,
// move or remove a commit, but see CM3. Pure.
//
// A branch here is a parallel path through the function, as in `Promise.all`. A step is
// *delivered* when the function receives its result.
//
// Invariants
//   CM1. A commit completes only while no call or code step is pending, and no step's rejection is
//        unhandled. So it never lands in the middle of a parallel branch's sequence of calls.
//   CM2. A commit is recorded before the steps and the failure that follow it.
//   CM3. A commit that a deploy has added must not wait where the recorded execution went on
//        without it. The results would reach the function in another order, and a race could end
//        differently.
//   CM4. Without `allBranches`, a commit covers only the steps that have led to it. Another branch
//        may be half done, because it sleeps or has failed, and that cannot be distinguished from a
//        branch that has completed and been awaited.
//   CM5. Without `allBranches`, continue-as-new abandons no branch that is half done. Nor does it
//        abandon a wait for a repeatable signal: such a wait may have lost a `Promise.race`, and
//        then consumes signals that nobody sees.
//   CM6. A pivot's success commits all earlier steps. So it begins only while no other branch is
//        half done: running a step that a rollback acts on, or waiting after one.

import { checkFields, flagOf } from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import type { CommitOptions, Workflow } from '../definition.ts';
import { isPivot, mattersToRollback } from '../steps/pivots.ts';
import { hasEffect, type Step } from '../steps/steps.ts';
import type { JournalRow, WorkflowEvent } from '../wire-types.ts';
import { isListedAsChanged } from './changes.ts';
import { isMarker } from './patches.ts';
import { type Deferred, deferred, type RequestedStep } from './requested-step.ts';

const AWAIT_BRANCH_HINT =
  'Await that branch first, or pass { allBranches: true } to end it at its next sleep or wait';

interface Commit extends Deferred<void> {
  readonly allBranches: boolean;
  readonly cause: string | undefined;
}

/** @throws UsageError */
export function allBranchesOf(options: CommitOptions, what: string): boolean {
  checkFields(options, what, { allBranches: true });
  return flagOf(options.allBranches, 'allBranches') ?? false;
}

/** The error for a parallel branch that continue-as-new would abandon (CM5). */
export function abandonedBranchError(name: string): UsageError {
  return new UsageError(
    `flow.continueAsNew() would cut off another branch before ${name}, and make its earlier steps final. ${AWAIT_BRANCH_HINT}`,
  );
}

/** Tracks the pending `flow.commit()` calls, and the steps that they exclude from any rollback. */
export class CommitPoints {
  readonly #waiting: Commit[] = [];
  /**
   * Maps each step to its cause: the last step whose result the workflow function had received when
   * it requested this one. Results are delivered one at a time (replayer.ts).
   */
  readonly #causes = new Map<string, string | undefined>();
  #lastDelivered: string | undefined;
  /** The steps whose success the function has seen since the last commit. */
  readonly #succeeded: string[] = [];
  /**
   * A pivot that has succeeded, and the steps before it. The next commit still names them, because
   * the cluster has not committed them if the step began before a deploy made it a pivot.
   */
  readonly #upToPivot: string[] = [];
  readonly #unrecorded: string[] = [];
  /** The read-only steps that have succeeded. A commit changes nothing for them. */
  readonly #reads = new Set<string>();

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Records the success of a step that is not yet final in the journal. */
  noteSuccess({ name, begin }: Step): void {
    this.#succeeded.push(name);
    if (begin.type === 'step' && begin.read_only) this.#reads.add(name);
    if (!isPivot(begin)) return;
    const names = [...this.#causes.keys()];
    const later = new Set(names.slice(names.indexOf(name) + 1));
    for (const one of this.#succeeded.splice(0))
      (later.has(one) ? this.#succeeded : this.#upToPivot).push(one);
  }

  /** Records the success of a pivot, or of a child with one, that is final in the journal. */
  notePassedPivot(name: string): void {
    this.#upToPivot.push(name);
  }

  noteRequested(name: string): void {
    this.#causes.set(name, this.#lastDelivered);
  }

  noteDelivered(name: string): void {
    this.#lastDelivered = name;
  }

  /** Chains steps that overlapped, but were awaited as one, behind the cause of `first`. */
  noteSequence(first: string, steps: readonly string[]): void {
    let cause = this.#causes.get(first);
    for (const name of steps) {
      this.#causes.set(name, cause);
      cause = name;
    }
  }

  /** @throws UsageError */
  request(options: CommitOptions = {}): Promise<void> {
    const allBranches = allBranchesOf(options, 'the options of flow.commit');
    const commit: Commit = { ...deferred(), allBranches, cause: this.#lastDelivered };
    this.#waiting.push(commit);
    return commit.promise;
  }

  /** The error for a commit that would also cover a parallel branch's step, if any (CM4). */
  parallelStep(): UsageError | undefined {
    for (const { allBranches, cause } of this.#waiting) {
      if (allBranches) continue;
      const others = new Set(this.#succeeded.filter((name) => !this.#reads.has(name)));
      for (let name = cause; name !== undefined && others.size > 0; name = this.#causes.get(name))
        others.delete(name);
      const [name] = others;
      if (name !== undefined) {
        return new UsageError(
          `flow.commit() would also make step ${name} final, which ran in a parallel branch. Wait until all branches are complete, then call flow.commit({ allBranches: true })`,
        );
      }
    }
    return undefined;
  }

  /** The error for a continue-as-new that would abandon a parallel branch, if any (CM5). */
  abandonedBranch(requested: Iterable<RequestedStep>): UsageError | undefined {
    const waits = [...requested].filter(
      ({ step, isDelivered }) => !isDelivered && !hasEffect(step),
    );
    if (waits.length === 0) return undefined;
    const others = new Set(this.#succeeded);
    for (const name of this.#stepsUpTo(this.#lastDelivered)) others.delete(name);
    for (const { step } of waits) {
      const [signal, slot] = step.name.split('#');
      if (slot !== undefined) {
        return new UsageError(
          `a wait for the signal ${signal} is still open at flow.continueAsNew(). If it has lost a race it swallows signals, so use the timeout of waitFor instead. For a listener, pass { allBranches: true }`,
        );
      }
      const done = this.#stepsUpTo(this.#causes.get(step.name)).find((name) => others.has(name));
      if (done !== undefined) {
        return new UsageError(
          `flow.continueAsNew() would make step ${done} final, whose branch still waits at ${step.name}. ${AWAIT_BRANCH_HINT}`,
        );
      }
    }
    return undefined;
  }

  /** The error for a pivot that would begin beside another branch, if any (CM6). */
  branchBesidePivot(
    pivot: RequestedStep,
    requested: readonly RequestedStep[],
  ): UsageError | undefined {
    const undoable = new Set(
      requested.flatMap(({ step }) =>
        mattersToRollback(step.begin) && !isPivot(step.begin) ? [step.name] : [],
      ),
    );
    const others = new Set(this.#succeeded.filter((name) => undoable.has(name)));
    for (const name of this.#stepsUpTo(pivot.step.name)) others.delete(name);
    for (const { step, isDelivered } of requested) {
      if (isDelivered || step === pivot.step) continue;
      if (
        mattersToRollback(step.begin) ||
        // A parallel branch may act on what it reads, as by debiting what the pivot pays out.
        (step.begin.type === 'step' && step.begin.read_only) ||
        this.#stepsUpTo(step.name).some((name) => others.has(name))
      )
        return new UsageError(
          `the pivot ${pivot.step.name} would run beside step ${step.name}, and a successful pivot makes all earlier steps final. Await that branch first, or move each parallel branch, with all its steps, into a child workflow`,
        );
    }
    return undefined;
  }

  /** The step `last` and its chain of causes. */
  #stepsUpTo(last: string | undefined): readonly string[] {
    const names: string[] = [];
    for (let name = last; name !== undefined; name = this.#causes.get(name)) names.push(name);
    return names;
  }

  /** The error for a commit that is not awaited, if any. It would also cover later steps. */
  missingAwait(): UsageError | undefined {
    return this.#waiting.some(({ promise }) => !promise.isAwaited)
      ? new UsageError('flow.commit() must be awaited at once')
      : undefined;
  }

  /**
   * Settles the waiting commits (CM1). With an unhandled error nothing is committed, and they
   * reject with it.
   */
  settle(unhandled: readonly unknown[]): void {
    if (unhandled.length === 0)
      this.#unrecorded.push(...this.#upToPivot.splice(0), ...this.#succeeded.splice(0));
    for (const { resolve, reject } of this.#waiting.splice(0)) {
      if (unhandled.length === 0) resolve();
      else reject(unhandled[0]);
    }
  }

  get hasEvent(): boolean {
    return this.#unrecorded.length > 0;
  }

  takeEvent(): WorkflowEvent {
    return { type: 'commit', steps: this.#unrecorded.splice(0) };
  }
}

interface Replay {
  /** The steps, in the order of the journal. */
  readonly recorded: ReadonlyMap<string, JournalRow>;
  /** The recorded results that the function has not received, in the order of the journal. */
  readonly undelivered: readonly { readonly name: string }[];
  readonly requested: ReadonlyMap<string, RequestedStep>;
}

/**
 * Detects a newly deployed commit that would wait for the step `running`, although the recorded
 * execution went on without waiting (CM3). Returns the error message, or undefined.
 */
export function addedCommitProblem(
  workflow: Workflow,
  running: string,
  { recorded, undelivered, requested }: Replay,
  findRequested: (name: string) => RequestedStep | undefined,
): string | undefined {
  const isNotYetReplayed = (row: JournalRow | undefined): boolean =>
    row !== undefined &&
    findRequested(row.name) === undefined &&
    !isMarker(row) &&
    !isListedAsChanged(workflow, row.name);
  const next = undelivered.find(
    ({ name }) => findRequested(name) ?? isNotYetReplayed(recorded.get(name)),
  );
  if (next !== undefined && findRequested(next.name) !== undefined) return undefined;
  const rows = [...recorded.values()];
  const at = rows.findIndex(isNotYetReplayed);
  if (at < 0) return undefined;
  // No error if the function may be waiting for a step that the deploy has inserted. Such a step
  // runs only if it is listed in `changedSteps`.
  const isOld = (name: string, row: number): boolean =>
    row < at || !isListedAsChanged(workflow, name);
  const old = new Set(rows.flatMap(({ name }, row) => (isOld(name, row) ? [name] : [])));
  for (const { step, isDelivered } of requested.values())
    if (!isDelivered && !old.has(step.name)) return undefined;
  return `a new flow.commit() waits for step ${running}, but the recorded step ${rows[at]?.name} did not. Put it behind flow.patched(), or deploy the earlier code`;
}
