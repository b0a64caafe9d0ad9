// Typed workflows on a bare state machine, driven as their workers would drive them.

import { expect } from 'vitest';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DEFAULTS, Replica } from '../machine/fixtures.ts';

export const CONTINUE: WorkflowEvent = { type: 'continue', input: '' };
export const SUSPEND: WorkflowEvent = { type: 'suspend', retries: [] };
export const ROWS_MAX = 2_000;

/** The step has the name of the child's gid. */
export function child(gid: string): WorkflowEvent {
  const start = { gid, queryPrepared: undefined, customData: undefined, options: {} };
  return { type: 'child', name: gid, fingerprint: '', start };
}

/** Starts with one workflow, whose gid is `g`. */
export class Workflows extends Replica {
  #runCount = 0;

  constructor(...events: WorkflowEvent[]) {
    super();
    const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
    this.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '0', events });
  }

  /** A new run takes the lease, and sends each list of events as a checkpoint. Returns its id. */
  work(gid: string, ...checkpoints: readonly (readonly WorkflowEvent[])[]): string {
    this.#runCount += 1;
    const run = String(this.#runCount);
    const generation = this.get(gid).state.lineage?.generation;
    const common = { run, generation, known: ROWS_MAX, knowsGenerations: true } as const;
    for (const [seq, events] of [[], ...checkpoints].entries()) {
      const change = { checkpoint: { ...common, seq, events } };
      const result = this.operate({ kind: 'changeWorkflow', gid, change, rowsMax: ROWS_MAX });
      expect(result).toMatchObject({ kind: 'success' });
    }
    return run;
  }
}
