// Validates the secrets with which nodes and workflow workers authenticate to services. Pure.

import { SECRET_LENGTH_MIN } from './redaction.ts';

export const HEADER_VALUE = /^[ -~]*$/;
const WORD = /^[a-z][a-z\d]*(?:-[a-z\d]+)*$/i;
const SECRET_LENGTH_MAX = 8_192;

/**
 * Describes an environment variable for an error message. An unusual name is hidden, because it may
 * be the secret itself, as with `env: process.env.KEY`.
 */
export function describeVariable(name: string): string {
  return /^[A-Z_][A-Z\d_]*$/.test(name) ? `variable ${name}` : 'the variable that env names';
}

/** `isSecret`: the text will be redacted, which needs a minimum length. */
export function secretProblem(secret: string, isSecret = true): string | undefined {
  if (secret === '') return 'is empty';
  if (!HEADER_VALUE.test(secret)) return 'must be one line of printable ASCII';
  const lengthMin = isSecret ? SECRET_LENGTH_MIN : 1;
  return secret.length < lengthMin || secret.length > SECRET_LENGTH_MAX
    ? `must have ${lengthMin} to ${SECRET_LENGTH_MAX} characters`
    : undefined;
}

/**
 * Adds the space after an auth scheme, which YAML drops unless the prefix is quoted. In
 * Authorization, any word is a scheme. `sk_` and `Token token=` are no words.
 */
export function prefixed(header: string, prefix: string, text: string): string {
  const isScheme =
    /^(?:bearer|basic)$/i.test(prefix) ||
    (header.toLowerCase() === 'authorization' && WORD.test(prefix) && !text.startsWith(' '));
  return isScheme ? `${prefix} ${text}` : prefix + text;
}
