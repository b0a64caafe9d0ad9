// The options `pivot` and `readOnly` of a workflow's steps (docs/reference/pivots.md). Pure.

import { flagOf } from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import type { Workflow } from '../definition.ts';
import type { CallStep, StepOptions } from '../step-options.ts';
import type { BeginEvent, PivotRequest } from '../wire-types.ts';

type Fields = Pick<Extract<BeginEvent, { readonly type: 'step' }>, 'pivot' | 'read_only'>;

/** Checks that a step of `createWorkflow` declares its effect, and drops `compensate: false`. */
export function withEffectChecked<Options extends CallStep | StepOptions<unknown>>(
  { hasSafeDefaults }: Workflow,
  options: Options,
): Options {
  const { pivot, readOnly } = options;
  const compensate: unknown = options.compensate;
  const count = [compensate !== undefined, pivot === true, readOnly === true].filter(
    Boolean,
  ).length;
  if (hasSafeDefaults && count !== 1) {
    throw new UsageError(
      'a step needs exactly one of: compensate, to undo it; pivot: true, if it cannot be undone; readOnly: true, if it has no effect; compensate: false, if its effect may stay',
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
  if ([isPivot, isReadOnly, options.compensate].filter(Boolean).length > 1)
    throw new UsageError('a step can have only one of compensate, pivot and readOnly');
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
