// Validates the secrets with which nodes and workflow workers authenticate to services. Pure.

import { SECRET_LENGTH_MIN } from './redaction.ts';

export const HEADER_VALUE = /^[ -~]*$/;
const SECRET_LENGTH_MAX = 8_192;

/**
 * Describes an environment variable for an error message. An unusual name is hidden, because it may
 * be the secret itself, as with `env: process.env.KEY`.
 */
export function describeVariable(name: string): string {
  return /^[A-Z_][A-Z\d_]*$/.test(name) ? `variable ${name}` : 'the variable that env names';
}

export function secretProblem(secret: string): string | undefined {
  if (secret === '') return 'is empty';
  if (!HEADER_VALUE.test(secret)) return 'must be one line of printable ASCII';
  return secret.length < SECRET_LENGTH_MIN || secret.length > SECRET_LENGTH_MAX
    ? `must have ${SECRET_LENGTH_MIN} to ${SECRET_LENGTH_MAX} characters`
    : undefined;
}

/** Adds the space after "Bearer" or "Basic", which YAML drops unless the prefix is quoted. */
export function prefixed(prefix: string, text: string): string {
  return /^(?:bearer|basic)$/i.test(prefix) ? `${prefix} ${text}` : prefix + text;
}
