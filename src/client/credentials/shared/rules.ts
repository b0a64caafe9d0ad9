// What nodes and workers accept as the credentials of a target. Pure.

import { SECRET_LENGTH_MIN } from './redaction.ts';
import { lenientPath } from './scope.ts';

export const ENTRIES_MAX = 256;
export const HEADERS_MAX = 16;
export const HEADER_NAME = /^[\w.-]{1,128}$/;
/** The caller sets them, or they say what the body is. With one key, all charges would be one. */
export const RESERVED_HEADER =
  /^(?:(?:assent|dtm|grpc|proxy|content)-.*|.*-bin|user-agent|accept-encoding|http2-settings|dapr-app-id|idempotency-key|__proto__)$/i;
export const HEADER_VALUE = /^[ -~]*$/;

const PREFIX = /^(?:\/[\w.~:@=+,-]+)*\/?$/;
const SECRET_LENGTH_MAX = 8_192;

export function isPathPrefix(text: string): boolean {
  return PREFIX.test(text) && lenientPath(text) !== undefined;
}

export function isTokenUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password } = new URL(text);
  return /^https?:$/.test(protocol) && username === '' && password === '';
}

/** For an error. Another text may be the secret itself, as after `env: process.env.KEY`. */
export function shownVariable(name: string): string {
  return /^[A-Z_][A-Z\d_]*$/.test(name) ? `variable ${name}` : 'the variable that env names';
}

export function secretProblem(secret: string): string | undefined {
  if (secret === '') return 'is empty';
  if (!HEADER_VALUE.test(secret)) return 'must be one line of printable ASCII';
  return secret.length < SECRET_LENGTH_MIN || secret.length > SECRET_LENGTH_MAX
    ? `must have ${SECRET_LENGTH_MIN} to ${SECRET_LENGTH_MAX} characters`
    : undefined;
}

/** "Bearer" means "Bearer ", whose space YAML drops unless it is quoted. */
export function prefixed(prefix: string, text: string): string {
  return /^(?:bearer|basic)$/i.test(prefix) ? `${prefix} ${text}` : prefix + text;
}
