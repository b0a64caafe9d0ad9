// The client's errors in the suite's terms.

import {
  DtmError,
  FailureError,
  GidTakenError,
  InvalidRequestError,
  KeyHeldError,
  OngoingError,
  RefusedError,
  StepExhaustedError,
  StepRefusedError,
  UnavailableError,
  WorkflowFailedError,
  WorkflowNotFoundError,
} from '../../../../src/client/index.ts';
import type { Problem } from '../language.ts';

const KINDS = [
  [FailureError, 'failure'],
  [OngoingError, 'ongoing'],
  [GidTakenError, 'gidTaken'],
  [WorkflowNotFoundError, 'notFound'],
  [RefusedError, 'refused'],
  [InvalidRequestError, 'invalidRequest'],
  [KeyHeldError, 'keyHeld'],
  [UnavailableError, 'unavailable'],
] as const;

export function problemOf(error: unknown): Problem {
  const common = {
    message: String(error),
    isOutcomeUnknown: error instanceof DtmError && error.outcome === 'unknown',
  };
  if (error instanceof WorkflowFailedError) {
    const { kind: cause, step, reason, committed, effects } = error;
    return { ...common, kind: 'workflowFailed', cause, step, reason, committed, effects };
  }
  if (error instanceof StepRefusedError)
    return {
      ...common,
      kind: 'stepRefused',
      step: error.step,
      status: error.status,
      body: error.body,
    };
  if (error instanceof StepExhaustedError)
    return { ...common, kind: 'stepExhausted', step: error.step, attempts: error.attempts };
  return { ...common, kind: KINDS.find(([type]) => error instanceof type)?.[1] ?? 'other' };
}
