// Compares the steps of a replay with their records, and collects the compensations that a deploy
// has added to them.

import { NondeterminismError, UsageError } from '../../core/errors.ts';
import type { Workflow } from '../definition.ts';
import type { Step } from '../steps/steps.ts';
import type { JournalRow, WorkflowEvent } from '../wire-types.ts';
import { addedCompensationOf, stepMismatch } from './changes.ts';
import type { Journal } from './journal.ts';

export class StepComparison {
  /** The added compensations that are in no checkpoint yet. */
  readonly added: WorkflowEvent[] = [];
  /** Why an added compensation cannot be recorded. */
  unrecordable: NondeterminismError | UsageError | undefined;
  readonly #workflow: Workflow;
  readonly #gid: string;
  readonly #journal: Journal;

  constructor(workflow: Workflow, gid: string, journal: Journal) {
    this.#workflow = workflow;
    this.#gid = gid;
    this.#journal = journal;
  }

  /** @throws NondeterminismError */
  check(step: Step, recorded: JournalRow, followsSkippedStep: boolean): void {
    const { name } = step;
    const compensation = addedCompensationOf(step, recorded);
    const change = stepMismatch(this.#workflow, step, recorded, this.#journal.isRollingBack);
    if (compensation === undefined) {
      if (change !== undefined) throw new NondeterminismError(this.#gid, change);
      return;
    }
    if (change !== undefined || followsSkippedStep) {
      const difference =
        change ??
        `step ${name} has a new compensation, but comes after a new step that never ran. Deploy the earlier code`;
      this.unrecordable = new NondeterminismError(this.#gid, difference);
      throw this.unrecordable;
    }
    const unproven = step.unproven?.compensation;
    if (unproven !== undefined) {
      this.unrecordable = new UsageError(unproven);
      throw this.unrecordable;
    }
    const { require_receipt, timeout_ms } = step.begin.type === 'step' ? step.begin : {};
    this.added.push({ type: 'compensation', name, compensation, require_receipt, timeout_ms });
  }
}
