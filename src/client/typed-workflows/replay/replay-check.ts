// Replays running workflows against the code that is about to be deployed. It only reads.
//
// A journal can be read between two steps: it has a result, and the checkpoint with what follows
// from that is still to come, or was full. So what the function does after the last recorded step
// may be ordinary progress, and is a finding only if the journal rules that out.

import type { CallOptions } from '../../coordinator/coordinator.ts';
import { checkFields, type FieldsOf, invalidOption } from '../../core/arguments.ts';
import { messageOf, RefusedError } from '../../core/errors.ts';
import { checkGid } from '../../transactions/transaction.ts';
import { type Workflow, workflowsByName } from '../definition.ts';
import { WorkflowNotFoundError } from '../errors.ts';
import { PATCH } from '../steps/fingerprint.ts';
import type { WorkflowWire } from '../wire.ts';
import type { BeginEvent, History, WorkflowEvent } from '../wire-types.ts';
import { Batch, EVENTS_MAX } from './batch.ts';
import type { Ending } from './ending.ts';
import { Execution } from './execution.ts';

export interface ReplayOptions extends CallOptions {
  /** Default: all running workflows with one of the names, which needs the role admin. */
  readonly gids?: readonly string[];
}

export interface ReplayFinding {
  readonly gid: string;
  readonly workflow: string;
  /** Why the workflow would stop or be rolled back. Undefined if it would go on. */
  readonly error: string | undefined;
  /** The steps that it would take at its next wake-up, and that come before a recorded step. */
  readonly newSteps: readonly string[];
}

export interface ReplayReport {
  readonly replayedCount: number;
  /** The workflows that would stop, be rolled back or take an inserted step. At most 1,000. */
  readonly findings: readonly ReplayFinding[];
  /** Findings beyond the first 1,000. */
  readonly omittedCount: number;
  /**
   * The first 1,000 patches that a workflow has taken, and that the code does not reach. They are
   * not findings, because the code may have kept their new paths. This also lists each patch in
   * `changedSteps` that a workflow has not taken, because that workflow may be on the old path.
   */
  readonly unreachedPatches: readonly {
    readonly gid: string;
    readonly workflow: string;
    readonly id: string;
  }[];
}

interface Replayed {
  readonly finding: ReplayFinding | undefined;
  readonly patches: ReplayReport['unreachedPatches'];
}

const OPTIONS: FieldsOf<ReplayOptions> = { gids: true, signal: true };
const FINDINGS_MAX = 1_000;
const CONCURRENCY = 8;
const AWAITS_NON_STEP_ERROR =
  'the function awaits something that is not a step, so it cannot be checked. Move that work into flow.step()';

export async function replayWorkflows(
  wire: WorkflowWire,
  workflows: readonly Workflow[],
  options: ReplayOptions,
): Promise<ReplayReport> {
  checkFields(options, 'the options of replayWorkflows', OPTIONS);
  const { gids, signal } = options;
  if (gids !== undefined && !Array.isArray(gids))
    throw invalidOption('gids', 'a list of gids', gids);
  const byName = workflowsByName(workflows);
  const findings: ReplayFinding[] = [];
  const unreachedPatches: ReplayReport['unreachedPatches'][number][] = [];
  const counts = { replayedCount: 0, omittedCount: 0 };

  async function check(gid: string): Promise<Replayed | undefined> {
    const view = await wire.history(gid, { signal }).catch((error: unknown) => {
      // Skips dtm-style workflows, which the list also contains, and those deleted since the
      // listing.
      const isOther = error instanceof RefusedError || error instanceof WorkflowNotFoundError;
      if (gids !== undefined || !isOther) throw error;
    });
    const workflow = byName.get(view?.workflow ?? '');
    if (view?.history === undefined || workflow === undefined) return undefined;
    counts.replayedCount += 1;
    return replay(workflow, gid, view.history, view.generation);
  }

  for await (const page of gids === undefined ? wire.running({ signal }) : [gids.map(checkGid)]) {
    for (let at = 0; at < page.length; at += CONCURRENCY) {
      for (const replayed of await Promise.all(page.slice(at, at + CONCURRENCY).map(check))) {
        const { finding, patches = [] } = replayed ?? {};
        unreachedPatches.push(...patches.slice(0, FINDINGS_MAX - unreachedPatches.length));
        if (finding === undefined) continue;
        if (findings.length < FINDINGS_MAX) findings.push(finding);
        else counts.omittedCount += 1;
      }
    }
  }
  return { ...counts, findings, unreachedPatches };
}

async function replay(
  workflow: Workflow,
  gid: string,
  { input, journal, ...start }: History,
  generation = 1,
): Promise<Replayed> {
  const execution = new Execution(workflow, gid);
  const batch = new Batch(EVENTS_MAX);
  // Leaves out the signals that have not been consumed yet: the steps that follow them are normal
  // progress, and must not be reported as a change of the code.
  const consumedNames = new Set(journal.flatMap(({ op, name }) => (op === 'result' ? [name] : [])));
  const rows = journal.filter(({ op, name }) => op !== 'signal' || consumedNames.has(name));
  try {
    execution.merge({ status: 'prepared', generation, run: { ...start, journal: rows } });
    await execution.start(input).catch((error: unknown) => {
      execution.end({ kind: 'broken', error });
    });
    await execution.advance(batch);
    const begun = batch.events.flatMap((event) => (isNewStep(event) ? [event.name] : []));
    const { newSteps, mayFailNext } = withoutProgress(journal, execution.requestedNames(), begun);
    // If `advance` began a new step, it has already checked for nondeterminism.
    const isChecked = begun.length > 0 && execution.ending === undefined;
    const ending = isChecked ? undefined : await execution.predictedEnding();
    const error = execution.awaitsNoStep() ? AWAITS_NON_STEP_ERROR : errorOf(ending, mayFailNext);
    const isFinding = error !== undefined || newSteps.length > 0;
    const { name } = workflow;
    return {
      finding: isFinding ? { gid, workflow: name, error, newSteps } : undefined,
      patches: [...execution.unreachedPatches(), ...untakenPatches(workflow, journal)].map(
        (id) => ({ gid, workflow: name, id }),
      ),
    };
  } finally {
    execution.close();
  }
}

/** Leaves out the steps after the last recorded one. Steps begin in the order of their requests. */
function withoutProgress(
  journal: History['journal'],
  requested: readonly string[],
  begun: readonly string[],
): { readonly newSteps: readonly string[]; readonly mayFailNext: boolean } {
  const rows = journal.filter(({ op }) => op !== 'signal');
  const last = rows.findLast(({ op }) => op !== 'result');
  if (last === undefined) return { newSteps: [], mayFailNext: true };
  const at = requested.indexOf(last.name);
  if (at < 0) return { newSteps: begun, mayFailNext: false };
  const later = new Set(requested.slice(at));
  return { newSteps: begun.filter((name) => !later.has(name)), mayFailNext: rows.at(-1) !== last };
}

/** The patches that this code has removed, and whose old path the workflow may be on. */
function untakenPatches(workflow: Workflow, journal: History['journal']): readonly string[] {
  if (journal.every(({ op }) => op === 'signal')) return [];
  return (workflow.changedSteps ?? [])
    .filter((name) => name.startsWith('patch:') && journal.every((row) => row.name !== name))
    .map((name) => name.slice('patch:'.length));
}

/** `mayFailNext`: the code that wrote the journal may be about to fail too. */
function errorOf(ending: Ending | undefined, mayFailNext: boolean): string | undefined {
  if (ending?.kind === 'broken') return messageOf(ending.error);
  return ending?.kind === 'failed' && !mayFailNext
    ? `it would be rolled back (${ending.reason})`
    : undefined;
}

function isNewStep(event: WorkflowEvent): event is BeginEvent {
  // A patch (a versioning marker in the workflow's code) is recorded as a step, but does no work.
  if (event.type === 'step') return event.fingerprint !== PATCH;
  return event.type === 'sleep' || event.type === 'wait' || event.type === 'child';
}
