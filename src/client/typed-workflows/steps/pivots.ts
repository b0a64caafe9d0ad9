// The options `pivot` and `readOnly` of a workflow's steps (docs/reference/pivots.md). Pure.

import { flagOf } from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import type { CallStep, StepOptions } from '../step-options.ts';
import type { BeginEvent, PivotRequest } from '../wire-types.ts';

type Fields = Pick<Extract<BeginEvent, { readonly type: 'step' }>, 'pivot' | 'read_only'>;

/** Checks that a step declares its effect, and drops `compensate: false`. */
export function withEffectChecked<Options extends CallStep | StepOptions<unknown>>(
  options: Options,
): Options {
  const { pivot, readOnly } = options;
  const compensate: unknown = options.compensate;
  const count = [compensate !== undefined, pivot === true, readOnly === true].filter(
    Boolean,
  ).length;
  if (count !== 1) {
    throw new UsageError(
      'a step needs exactly one of compensate, pivot and readOnly. If it pays or changes anything, give it compensate, to undo it, or pivot: true, if it cannot be undone. compensate: false is for an effect that may stay, like a log entry. Never mark a step that pays as readOnly: its failure would report that nothing was done, and the caller would pay again',
    );
  }
  return compensate === false ? { ...options, compensate: undefined } : options;
}

/** The cluster stores the request of a pivot, to repeat it while the program is down. */
export function effectFieldsOfCall(options: CallStep, payload: string): Fields {
  const { method, headers, refusedBy } = options;
  if (options.pivot === true && options.trustAnyPage === true)
    throw new UsageError('trustAnyPage is not for a pivot');
  return effectFields(options, { payload, method, headers, refused_by: refusedBy });
}

export function effectFields(
  options: CallStep | StepOptions<unknown>,
  request: PivotRequest = {},
): Fields {
  const barrier = flagOf(options.barrier, 'barrier');
  if (barrier && options.pivot !== true) throw new UsageError('barrier is only for a pivot');
  const [isPivot, isReadOnly] = [
    flagOf(options.pivot, 'pivot'),
    flagOf(options.readOnly, 'readOnly'),
  ];
  return {
    ...(isPivot && { pivot: { ...request, barrier } }),
    ...(isReadOnly && { read_only: true }),
  };
}

export function isPivot(begin: BeginEvent): boolean {
  return begin.type === 'step' && begin.pivot !== undefined;
}

/** Whether a rollback acts on the step, so that it must come before or after a pivot. */
export function mattersToRollback(begin: BeginEvent): boolean {
  return (
    begin.type === 'child' ||
    (begin.type === 'step' && (begin.compensation ?? begin.pivot) !== undefined)
  );
}
