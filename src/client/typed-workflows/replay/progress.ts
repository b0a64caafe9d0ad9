// Decides which values of `flow.setProgress` are sent to the cluster. Pure.
//
// Invariants
//   PG1. A value is in the checkpoint of the result that led to it, or in a later one, and never
//        after a step that follows it (execution.ts).
//   PG2. A value is dropped if the journal has a step that the function has not reached yet. By PG1,
//        an earlier run has published it or a later one, so sending it would move the progress back.

import { UsageError } from '../../core/errors.ts';
import { validateSync } from '../../core/schema.ts';
import type { Workflow } from '../definition.ts';
import { canonical, fromJson, toJson } from '../wire.ts';
import type { JournalRow, WorkflowEvent } from '../wire-types.ts';
import { isListedAsChanged } from './changes.ts';

const BYTES_MAX = 16 * 1024;

interface Replay {
  readonly workflow: Workflow;
  unreached(): readonly JournalRow[];
  find(name: string): unknown;
}

export class ProgressOutbox {
  readonly #replay: Replay;
  /** The last recorded step that was found unreached. It saves a scan for each replayed call. */
  #ahead: string | undefined;
  #unsent: string | undefined;
  #sent: string | undefined;

  constructor(replay: Replay) {
    this.#replay = replay;
  }

  /** Only a value that is sent is checked, so a stricter schema stops no replay. @throws UsageError */
  set(value: unknown): void {
    if (!this.#isReplaying()) this.#unsent = progressJson(this.#replay.workflow, value);
  }

  takeEvent(): WorkflowEvent | undefined {
    const data = this.#unsent;
    this.#unsent = undefined;
    if (data === undefined || data === this.#sent) return undefined;
    this.#sent = data;
    return { type: 'progress', data };
  }

  #isReplaying(): boolean {
    const replay = this.#replay;
    if (this.#ahead !== undefined && replay.find(this.#ahead) === undefined) return true;
    this.#ahead = replay
      .unreached()
      .findLast(({ name }) => !isListedAsChanged(replay.workflow, name))?.name;
    return this.#ahead !== undefined;
  }
}

function progressJson({ name, progress: schema }: Workflow, value: unknown): string {
  if (schema === undefined)
    throw new UsageError(
      `workflow ${name} calls flow.setProgress, so it needs the option progress, with a schema`,
    );
  const json = canonical(toJson(value));
  const bytes = Buffer.byteLength(json);
  if (bytes > BYTES_MAX)
    throw new UsageError(
      `the progress of workflow ${name} has ${bytes} bytes, and can have at most ${BYTES_MAX}`,
    );
  const problem = json === '' ? 'it is undefined' : validateSync(schema, fromJson(json));
  if (problem === undefined) return json;
  throw new UsageError(`the progress of workflow ${name} is invalid: ${problem}`);
}
