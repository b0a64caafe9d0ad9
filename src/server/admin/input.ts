// The input of an endpoint: gathered from the path, the query and the body, and checked by its
// schema.

import { z } from 'zod';
import type { Endpoint } from '../../contract/index.ts';
import { shownValue } from '../dtm/index.ts';
import { parseJson } from '../dtm/json-body.ts';
import { requirementOf } from '../dtm/schema-input.ts';
import type { ApiRequest } from '../http/route.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { ApiError } from './call.ts';

const JSON_LIMITS = { depthMax: 16, valuesMax: 2_000 };

/** `name` is the endpoint's method and path, such as `GET /v1/topics`. @throws ApiError */
export function checkedInput(
  name: string,
  { input, takesQuery = false, valuesMax = JSON_LIMITS.valuesMax }: Endpoint,
  request: ApiRequest,
): unknown {
  const { parameters, segment } = request;
  const isPost = name.startsWith('POST');
  const [misplaced] = isPost && !takesQuery ? parameters.names() : [];
  if (misplaced !== undefined) {
    throw new ApiError(
      'BAD_REQUEST',
      `a POST takes its input as JSON in the body, but the query has ${shownValue(misplaced)}`,
    );
  }
  if (!takesQuery) rejectIgnoredInput(request, isPost);
  const texts = new Map(parameters.names().map((key) => [key, parameters.text(key)]));
  const body = isPost ? bodyOf(request, valuesMax) : {};
  for (const [key, value] of takesQuery ? Object.entries(body) : []) {
    if (typeof value === 'string') texts.set(key, value);
    else texts.delete(key);
  }
  const pathParameter = /\{(\w+)\}/.exec(name)?.[1];
  if (pathParameter !== undefined) texts.set(pathParameter, segment);
  const rawInput = {
    ...body,
    ...Object.fromEntries([...texts].map(([key, text]) => [key, coerce(text, input.shape[key])])),
  };
  const { data, error } = input.safeParse(rawInput, { reportInput: true });
  const issue = error?.issues[0];
  if (issue !== undefined) throw new ApiError('BAD_REQUEST', validationError(issue, input));
  return data;
}

/**
 * Rejects input that would be silently ignored, because it could be a `dryRun` or part of a filter.
 * The endpoints that date from version 0.5 (`takesQuery`) have neither, and skip this check.
 */
function rejectIgnoredInput({ parameters, head: { headers } }: ApiRequest, isPost: boolean): void {
  const hasBody = Number(headers['content-length']) > 0 || 'transfer-encoding' in headers;
  if (hasBody && !isPost) {
    throw new ApiError('BAD_REQUEST', 'only a POST has a body; give these fields in the query');
  }
  const repeated = parameters.names().find((key) => parameters.isRepeated(key));
  if (repeated === undefined) return;
  throw new ApiError(
    'BAD_REQUEST',
    `the query must have ${shownValue(repeated)} only once; a list is separated by commas`,
  );
}

function bodyOf(request: ApiRequest, valuesMax: number): object {
  let body: unknown;
  try {
    const text = request.text().trim();
    body = text === '' ? {} : parseJson(text, { ...JSON_LIMITS, valuesMax });
  } catch (error) {
    throw error instanceof InvalidRequestError ? new ApiError('BAD_REQUEST', error.message) : error;
  }
  if (hasProtoKey(body)) throw new ApiError('BAD_REQUEST', 'no key may be __proto__');
  if (typeof body === 'object' && body !== null && !Array.isArray(body)) return body;
  throw new ApiError('BAD_REQUEST', `the body must be a JSON object, got ${shownValue(body)}`);
}

/** Finds a `__proto__` key. A schema would silently drop it, and the request seem to succeed. */
function hasProtoKey(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return Object.hasOwn(value, '__proto__') || Object.values(value).some(hasProtoKey);
}

/** Converts query strings and comma-separated lists. The schema rejects what does not fit. */
function coerce(text: string, schema: unknown): unknown {
  if (schema instanceof z.ZodOptional || schema instanceof z.ZodDefault)
    return coerce(text, schema.unwrap());
  if (schema instanceof z.ZodArray)
    return text.split(',').map((item) => coerce(item, schema.element));
  if (schema instanceof z.ZodNumber && /^-?\d{1,15}(\.\d+)?$/.test(text)) return Number(text);
  if (schema instanceof z.ZodBoolean && /^(true|false)$/.test(text)) return text === 'true';
  return text;
}

function validationError(issue: z.core.$ZodIssue, input: z.ZodObject): string {
  const field = issue.path.join('.').slice(0, 120);
  if (issue.code === 'unrecognized_keys') {
    const unknown = `there is no field ${shownValue(issue.keys[0])}`;
    if (field !== '') return `${unknown} in ${field}`;
    return `${unknown}; this endpoint takes ${Object.keys(input.shape).join(', ') || 'none'}`;
  }
  if (field === '') return issue.message;
  if (issue.input === undefined) return `${field} is missing, and ${requirementOf(issue)}`;
  return `${field} ${requirementOf(issue)}, got ${shownValue(issue.input)}`;
}
