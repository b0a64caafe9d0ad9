// Validates a value with a schema of src/contract, and words the error for the client.

import { z } from 'zod';
import { InvalidRequestError } from '../listener/errors.ts';
import { shownValue } from './validation.ts';

const KEY_LENGTH_MAX = 60;
/** A compiled schema reads valid input several times as fast. Each is compiled at its first use. */
const compiledSchemas = new WeakMap<z.ZodType, z.ZodType>();

/** `path` names the value in an error. Empty: it is the body. @throws InvalidRequestError */
export function validated<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
  path = '',
): z.output<Schema> {
  const compiled = compiledSchemas.get(schema) ?? z.compile(schema);
  compiledSchemas.set(schema, compiled);
  const { data, error } = compiled.safeParse(value, PARSING);
  if (error === undefined) return data as z.output<Schema>;
  throw new InvalidRequestError(problemOf(error.issues, value, path));
}

/** Without a message of its schema, an issue gets its words from `requirementOf`. */
const PARSING = { error: () => '' };

function problemOf(issues: readonly z.core.$ZodIssue[], root: unknown, rootPath: string): string {
  // Prefer the unknown key, because a misspelt field is also reported as a missing one.
  const issue = issues.find(({ code }) => code === 'unrecognized_keys') ?? issues[0];
  if (issue === undefined) return `${rootPath} is invalid`;
  let [path, value] = [rootPath, root];
  for (const key of issue.path) {
    const name = String(key).slice(0, KEY_LENGTH_MAX);
    path += typeof key === 'number' ? `[${key}]` : `${path && '.'}${name}`;
    value = (Object(value) as Readonly<Record<PropertyKey, unknown>>)[key];
  }
  if (issue.code === 'invalid_key')
    return problemOf(issue.issues, issue.path.at(-1), `the key of ${path}`);
  // Of a union's alternatives, the one with the value's type says what is wrong.
  const alternative = issue.code === 'invalid_union' ? issue.errors.find(fitsType) : undefined;
  if (alternative !== undefined) return problemOf(alternative, value, path);
  return `${path || 'the body'} ${complaintOf(issue, value)}`;
}

function fitsType(issues: readonly z.core.$ZodIssue[]): boolean {
  return issues.every(({ code, path }) => code !== 'invalid_type' || path.length > 0);
}

function complaintOf(issue: z.core.$ZodIssue, value: unknown): string {
  const { code, message } = issue;
  if (code === 'unrecognized_keys') return `has no field ${shownValue(issue.keys[0])}; ${message}`;
  if (message !== '' && !message.startsWith('must')) return message;
  // An object may hold credentials.
  if (code === 'custom' && typeof value === 'object' && !Array.isArray(value)) return message;
  return `${requirementOf(issue)}, got ${value === undefined ? 'nothing' : shownValue(value)}`;
}

const UNITS: Readonly<Record<string, string>> = {
  string: ' characters long',
  array: ' items long',
};
const TYPES: Readonly<Record<string, string>> = {
  int: 'an integer',
  boolean: 'true or false',
  array: 'an array',
  object: 'an object',
  record: 'an object',
};

/** A refinement has its own message, which begins with "must". */
export function requirementOf(issue: z.core.$ZodIssue): string {
  if (issue.message.startsWith('must')) return issue.message;
  if (issue.code === 'invalid_type')
    return `must be ${TYPES[issue.expected] ?? `a ${issue.expected}`}`;
  if (issue.code === 'invalid_value') return `must be one of ${issue.values.join(', ')}`;
  if (issue.code === 'invalid_union' && 'options' in issue)
    return `must be one of ${issue.options.join(', ')}`;
  if (issue.code === 'too_big')
    return `must be at most ${issue.maximum}${UNITS[issue.origin] ?? ''}`;
  if (issue.code === 'too_small') {
    if (issue.origin in UNITS && issue.minimum === 1) return 'must not be empty';
    return `must be ${issue.inclusive === false ? 'more than' : 'at least'} ${issue.minimum}${UNITS[issue.origin] ?? ''}`;
  }
  return 'must have the form that /v1/openapi.json describes';
}
