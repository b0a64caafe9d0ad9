// Finds a secret whose `toJSON` writes a mask, which its reader would take for the secret. Pure.

import { UsageError } from './errors.ts';
import { guardValues } from './guarded-values.ts';
import type { JsonObject } from './realms.ts';

const MASK = /^"(?:\*{3,}|[<[]?redacted[>\]]?)"$/i;
const MAY_HAVE_MASK = /\*{3}|redacted/i;
/** Stands for such a secret in the result of a step. It is stored, so it never changes. */
const MARK = '!masked secret';
const PROBLEM =
  'is a secret that is written as a mask. Leave it out, and look it up in the step that needs it. If you mean the mask, give it as a string';

/** The JSON of `value` with `replace(key)` for each secret. `json` is its ordinary JSON. */
function withSecrets(value: unknown, json: string, replace: (key: string) => string): string {
  if (!MAY_HAVE_MASK.test(json)) return json;
  return JSON.stringify(value, function visit(this: JsonObject, key: string, written: unknown) {
    const isMask = typeof written === 'string' && MASK.test(`"${written}"`);
    return isMask && typeof this[key] === 'object' ? replace(key) : written;
  });
}

/** Why `json`, which was written from `value`, must not be sent. `what` names the value. */
export function maskProblem(value: unknown, json: string, what: string): string | undefined {
  let problem: string | undefined;
  withSecrets(value, json, (key) => {
    problem ??= `${key === '' ? what : `the field ${key} of ${what}`} ${PROBLEM}`;
    return MARK;
  });
  return problem;
}

/** Returns `json`. @throws UsageError */
export function checkUnmasked(value: unknown, json: string, what: string): string {
  const problem = maskProblem(value, json, what);
  if (problem !== undefined) throw new UsageError(problem);
  return json;
}

/**
 * Replaces each masked secret in a step's result by a marker. The result must still be recorded,
 * and the workflow may use only its other fields.
 * @throws UsageError if the whole result is a secret.
 */
export function withSecretsMarked(value: unknown, json: string): string {
  return MASK.test(json) ? checkUnmasked(value, json, 'it') : withSecrets(value, json, () => MARK);
}

/** Makes the marked secrets in `value`, which was parsed from `json`, throw when they are read. */
export function guardSecrets(value: unknown, json: string, what: string): unknown {
  if (!json.includes(MARK)) return value;
  return guardValues(value, what, (one) => (one === MARK ? PROBLEM : undefined));
}
