// Encodes the result of a workflow step for the cluster to record. Pure.
//
// A step that has succeeded must never run again, even if its result cannot be recorded. So a
// marker is recorded in its place, at which every replay stops. Markers are stored, so their format
// must never change.

import { redactionProblem } from '../../../shared/responses/redaction-mark.ts';
import { markOutcomeUnknown, messageOf, UsageError } from '../../core/errors.ts';
import { redactionProblemOf } from '../../core/guarded-values.ts';
import { withSecretsMarked } from '../../core/masked-secrets.ts';
import { jsonText } from '../../core/payload.ts';
import { isUint8Array } from '../../core/realms.ts';
import { fromJson, toJson } from '../wire.ts';
import type { ResultEvent } from '../wire-types.ts';

/** The prefix of the marker. No JSON text begins with it. */
const UNRECORDED_PREFIX = '!unrecorded: ';
/** The cluster accepts a result of this length even if the workflow is over its size limits. */
const SHORT_CHARS_MAX = 160;
/** The most that a whole workflow can store. */
const RESULT_CHARS_MAX = 4 * 1024 * 1024;

/** A result that could not be recorded, as a value. */
export class Unrecorded {
  readonly why: string;

  constructor(why: string) {
    this.why = why;
  }
}

/**
 * Serializes the result of a step or a workflow. `undefined` in a list, as from a `Promise.all` of
 * steps without results, becomes null. @throws UsageError for a value that JSON would corrupt.
 */
export function resultJson(value: unknown): string {
  if (value instanceof Unrecorded) return unrecorded(value.why);
  return value === undefined || isUint8Array(value)
    ? toJson(value)
    : jsonText(value, 'result', 'null');
}

export function recordOfValue(value: unknown): string {
  try {
    return bounded(withSecretsMarked(value, resultJson(value)));
  } catch (error) {
    return unrecorded(messageOf(error));
  }
}

export function recordOfBody(text: string): string {
  // A redacted member is guarded when it is read. A body that is redacted as a whole cannot be.
  const problem = redactionProblem(text) && redactionProblemOf(parsed(text));
  if (problem !== undefined) return unrecorded(`it ${problem}`);
  return bounded(text.startsWith(UNRECORDED_PREFIX) ? JSON.stringify(text) : text);
}

/**
 * Shrinks a result that the cluster has rejected: a success becomes the marker, and a failure loses
 * its response body. Undefined if the result is already that short.
 */
export function shortenedResult(result: ResultEvent, why: string): ResultEvent | undefined {
  const { status, data = '' } = result;
  if (data.length <= UNRECORDED_PREFIX.length + SHORT_CHARS_MAX) return undefined;
  if (status === 'succeed') return { ...result, data: unrecorded(why) };
  return { ...result, data: toJson({ ...(fromJson(data) as object), body: '' }) };
}

/** Why the result was not recorded, or undefined if it was. */
export function whyUnrecorded(data = ''): string | undefined {
  return data.startsWith(UNRECORDED_PREFIX) ? data.slice(UNRECORDED_PREFIX.length) : undefined;
}

function parsed(data: string): unknown {
  const text = data.replace(/^\uFEFF/, '');
  try {
    return fromJson(text);
  } catch {
    return text;
  }
}

function bounded(data: string): string {
  return data.length > RESULT_CHARS_MAX ? unrecorded('it is larger than 4 MiB') : data;
}

function unrecorded(why: string): string {
  return UNRECORDED_PREFIX + why.slice(0, SHORT_CHARS_MAX);
}

export function unrecordedError(name: string, why: string): UsageError {
  const message = `step ${name} has succeeded and is not retried, but its result could not be recorded: ${why}. List the step in changedSteps to continue without the result, or cancel the workflow`;
  return markOutcomeUnknown(new UsageError(message));
}
