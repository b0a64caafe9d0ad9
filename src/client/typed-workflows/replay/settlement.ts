// Decides how the promise of a workflow step settles, given the step's recorded result. Pure.

import { type FailureError, UsageError } from '../../core/errors.ts';
import type { Workflow } from '../definition.ts';
import {
  type Exhaustion,
  type FailedView,
  type Refusal,
  StepExhaustedError,
  StepRefusedError,
  workflowFailure,
} from '../errors.ts';
import { Unrecorded, unrecordedError, whyUnrecorded } from '../steps/results.ts';
import type { Step } from '../steps/steps.ts';
import { type RecordedTimes, safeValidate } from '../validation.ts';
import { readResponse, readResult } from '../values.ts';
import { fromJson } from '../wire.ts';
import { isListedAsChanged } from './changes.ts';
import { type Ending, endingOfError } from './ending.ts';
import type { Result } from './journal.ts';

/**
 * Stored as the result of a wait that consumed an invalid signal of a `repeatable` kind (one that
 * can be sent many times).
 */
export const REJECTED_DATA = '"rejected"';
/** What such a wait resolves to internally. `waitFor` then waits for the next signal. */
export const REJECTED = Symbol('rejected');

export type Settlement =
  | { readonly value: unknown }
  | { readonly failure: FailureError }
  /** Ends the workflow function in a way that it cannot catch. */
  | { readonly ending: Ending };

/**
 * `signal` is the signal's data, for a wait. The result is a promise only if the step has a schema.
 */
export function settlementOf(
  workflow: Workflow,
  { name, begin, schema, work, isOptional, isItem }: Step,
  { status, data, validAtMs }: Result & { readonly validAtMs: RecordedTimes },
  signal: string | undefined,
): Settlement | Promise<Settlement> {
  if (status === 'failed') {
    if (begin.type === 'wait') return { value: data === REJECTED_DATA ? REJECTED : undefined };
    if (begin.type !== 'child') return { failure: failureOfStep(name, data) };
    const report = fromJson(data) as FailedView & {
      readonly gid: string;
      readonly catchable?: boolean;
    };
    const failure = workflowFailure(report.gid, report);
    // The workflow may catch the failure only if the cluster says so, or the child is optional.
    // Otherwise its fallback would repeat the child's steps that remain in effect.
    return failure.outcome === 'none' || report.catchable === true || isOptional === true
      ? { failure }
      : { ending: endingOfError(failure) };
  }
  const why = whyUnrecorded(data);
  if (why !== undefined && isItem === true) return { value: new Unrecorded(why) };
  if (why !== undefined)
    return isListedAsChanged(workflow, name)
      ? { value: undefined }
      : brokenBy(unrecordedError(name, why));
  const reader = typeof work?.action === 'object' ? readResponse : readResult;
  const read = (): unknown => reader(workflow, name, begin.type === 'wait' ? signal : data);
  if (schema === undefined) return unvalidated(read);
  return safeValidate(schema, read, validAtMs).then((checked) =>
    'value' in checked
      ? checked
      : brokenBy(
          new UsageError(
            `the recorded result of step ${name} does not fit its schema: ${checked.problem}`,
          ),
        ),
  );
}

function unvalidated(read: () => unknown): Settlement {
  try {
    return { value: read() };
  } catch (error) {
    return { ending: { kind: 'broken', error } };
  }
}

function brokenBy(error: UsageError): Settlement {
  return { ending: { kind: 'broken', error } };
}

function failureOfStep(name: string, data: string | undefined): FailureError {
  const recorded = (fromJson(data) ?? { body: '' }) as Refusal | Exhaustion;
  return 'attempts' in recorded
    ? new StepExhaustedError(name, recorded)
    : new StepRefusedError(name, recorded);
}
