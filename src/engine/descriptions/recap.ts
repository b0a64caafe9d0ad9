// One sentence on what a transaction has done, undone and left, for people who answer its customer.
// It has only the names of steps, so everybody may read it. Pure.

import { isTimer, outcomeOf, stepsOf } from '../patterns/index.ts';
import { restartedAs, stepNameOf, stepOptionsOf, type Transaction } from '../transaction/index.ts';
import type { RowState, ShownStep } from './row-states.ts';

/** In the order of the sentence, each with its verb for one step and for several. */
const PHRASES = {
  done: ['was done', 'were done'],
  undone: ['was undone', 'were undone'],
  failed: ['did not succeed', 'did not succeed'],
  undoing: ['is yet to be undone', 'are yet to be undone'],
  not_undone: ['was done and is NOT undone', 'were done and are NOT undone'],
  partly_undone: ['is only partly undone', 'are only partly undone'],
  in_doubt: ['may have taken effect and is NOT undone', 'may have taken effect and are NOT undone'],
  open: ['has no result yet', 'have no result yet'],
  not_run: ['did not run', 'did not run'],
} as const;

type GroupKind = keyof typeof PHRASES;

const GROUPS: Readonly<Record<RowState, GroupKind>> = {
  succeed: 'done',
  committed: 'done',
  elapsed: 'done',
  signalled: 'done',
  compensated: 'undone',
  cancelled: 'undone',
  failed: 'failed',
  exhausted: 'failed',
  no_effect: 'failed',
  timed_out: 'failed',
  compensation_due: 'undoing',
  compensating: 'undoing',
  compensation_stuck: 'undoing',
  cancelling: 'undoing',
  handed_on: 'undoing',
  not_undone: 'not_undone',
  partly_undone: 'partly_undone',
  unknown: 'in_doubt',
  abandoned: 'in_doubt',
  waiting: 'open',
  paused: 'open',
  due: 'open',
  running: 'open',
  retrying: 'open',
  sleeping: 'open',
  listening: 'open',
  idle: 'not_run',
  not_needed: 'not_run',
  no_compensation: 'not_run',
};

const NAMES_MAX = 5;

interface Group {
  readonly kind: GroupKind;
  readonly count: number;
  readonly names: readonly string[];
}

export interface Recap {
  readonly sentence: string;
  readonly groups: readonly Group[];
}

/** Its name, or else its branch id. */
export function shownStepName({ definition }: Transaction, row: number): string {
  const branchId = definition.branches[row]?.branchId ?? '';
  return definition.kind === 'typedWorkflow'
    ? stepNameOf(branchId)
    : (stepOptionsOf(definition, row)?.name ?? branchId);
}

export function recapOf(transaction: Transaction, steps: readonly ShownStep[]): Recap {
  const inDoubt = rowsInDoubt(transaction);
  const kinds = steps.map((step) => {
    const kind = groupKindOf(transaction, step);
    return kind === 'failed' && inDoubt.has(step.row) ? 'in_doubt' : kind;
  });
  const groups = (Object.keys(PHRASES) as GroupKind[]).flatMap((kind) => {
    const members = steps.filter((_, at) => kinds[at] === kind);
    const names = members.slice(0, NAMES_MAX).map(({ row }) => shownStepName(transaction, row));
    return members.length === 0 ? [] : [{ kind, count: members.length, names }];
  });
  const clauses = groups.map(clauseOf);
  const noun = groups[0]?.count === 1 ? 'Step' : 'Steps';
  const told = clauses.length === 0 ? 'No step is recorded' : `${noun} ${clauses.join('; ')}`;
  return { sentence: `${told}${conclusionOf(transaction, groups)}.`, groups };
}

/** A step can use up its attempts, or be refused, after an attempt that has taken effect. */
function rowsInDoubt(transaction: Transaction): ReadonlySet<number> {
  const steps = stepsOf(transaction).filter(
    ({ state, undo }) =>
      state.kind === 'in_doubt' && undo.kind !== 'read_only' && undo.kind !== 'child',
  );
  return new Set(steps.map(({ row }) => row));
}

/** Undefined: the step has no effect to tell of. */
function groupKindOf(
  { definition, state }: Transaction,
  { row, state: shown }: ShownStep,
): GroupKind | undefined {
  const { details } = state.branches[row] ?? {};
  if (isTimer(definition.branches[row]?.op)) return undefined;
  if (details?.isCleanup === true && shown === 'idle') return undefined;
  // A cleanup undoes no step, so the rollback has merely not run it.
  if (details?.isCleanup === true && shown !== 'succeed')
    return shown === 'not_undone' ? 'not_run' : 'open';
  if (shown === 'committed' && state.status === 'failed') return 'not_undone';
  const isOpen =
    shown === 'unknown' && state.finishTimeMs === undefined && state.status !== 'failed';
  return isOpen ? 'open' : GROUPS[shown];
}

function clauseOf({ kind, count, names }: Group): string {
  const listed = count > names.length ? [...names, `${count - names.length} more`] : names;
  const subject = [listed.slice(0, -1).join(', '), listed.at(-1)].filter(Boolean).join(' and ');
  return `${subject} ${PHRASES[kind][count === 1 ? 0 : 1]}`;
}

function conclusionOf(transaction: Transaction, groups: readonly Group[]): string {
  if (transaction.state.status !== 'failed') return '';
  const successor = restartedAs(transaction);
  if (successor !== undefined) return `; it was then restarted as ${successor}`;
  if (outcomeOf(transaction) === 'none') return '; nothing remains';
  const namesRemains = groups.some(({ kind }) =>
    ['not_undone', 'partly_undone', 'in_doubt'].includes(kind),
  );
  // Steps may remain that the recap does not name: those of earlier runs, or unrecorded ones.
  return namesRemains ? '' : '; steps that are not listed here may remain';
}
