// Reads the JSON that a workflow gets from others: its input, results and signals. Services and
// workers in Go or Java send 64-bit ids and decimals, which JSON.parse would round.

import { redactionProblem } from '../../shared/responses/redaction-mark.ts';
import { UsageError } from '../core/errors.ts';
import { parseExactJson } from '../core/exact-json.ts';
import { guardRedacted, redactionProblemOf } from '../core/guarded-values.ts';
import { guardSecrets } from '../core/masked-secrets.ts';
import type { Workflow } from './definition.ts';

/** @throws SyntaxError, or UsageError if the whole text is a number that must not be rounded. */
export function readValue(workflow: Workflow, what: string, json = ''): unknown {
  return json === '' ? undefined : parseExactJson(json, what, workflow.inexactNumbers);
}

/** As `readValue`. A service may have sent plain text, or a byte order mark. */
export function readResult(workflow: Workflow, step: string, data = ''): unknown {
  const text = data.replace(/^\uFEFF/, '');
  const what = `the result of step ${step}`;
  try {
    return guardSecrets(readValue(workflow, what, text), text, what);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    return text;
  }
}

/** As `readResult`. Only a response is redacted, so a mark in any other result is ordinary text. */
export function readResponse(workflow: Workflow, step: string, data = ''): unknown {
  const value = readResult(workflow, step, data);
  return redactionProblem(data) && !redactionProblemOf(value)
    ? guardRedacted(value, data, `the result of step ${step}`)
    : value;
}
