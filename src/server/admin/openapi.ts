// The OpenAPI file of /v1. It is made of the schemas that check requests, the table of permissions,
// and the list of errors.

import { z } from 'zod';
import { ENDPOINTS, type Endpoint } from '../../contract/index.ts';
import { RULES } from '../access/index.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import type { Handlers } from './call.ts';

type Json = Record<string, unknown>;

const JSON_TYPE = 'application/json';

const SECURITY_SCHEMES = {
  bearer: { type: 'http', scheme: 'bearer', description: 'A token of the cluster, or a JWT.' },
  certificate: { type: 'mutualTLS' },
  login: {
    type: 'apiKey',
    in: 'cookie',
    name: 'assent-login',
    description:
      'POST /v1/login sets it. With TLS, its name begins with __Host-. A change also needs the header Assent-Csrf.',
  },
};

/** Only dtm's routes answer with the one that is left out. */
const ERRORS = Object.entries(ERROR_CODES).filter(([code]) => code !== 'INVALID_REQUEST');

let made: Json | undefined;

export const openApiHandlers = {
  'GET /v1/openapi.json': () => {
    made ??= openApiDocument();
    return made;
  },
} satisfies Partial<Handlers>;

export function openApiDocument(): Json {
  const paths: Record<string, Json> = {};
  for (const [name, endpoint] of Object.entries<Endpoint>(ENDPOINTS)) {
    const [method = '', path = ''] = name.split(' ');
    paths[path] = { ...paths[path], [method.toLowerCase()]: operation(name, endpoint) };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'The API of Assent for operators',
      version: '1',
      description:
        'Any node takes every request. Times are milliseconds since 1970 by the clock of the cluster. Later releases may add fields to responses.',
    },
    servers: [{ url: '/' }],
    security: Object.keys(SECURITY_SCHEMES).map((scheme) => ({ [scheme]: [] })),
    paths,
    components: {
      securitySchemes: SECURITY_SCHEMES,
      responses: { Refused: errorResponse(4), Failed: errorResponse(5) },
    },
  };
}

function operation(name: string, { summary, input, answer, stream }: Endpoint): Json {
  const rule = RULES[name];
  const body = stream === 'application/octet-stream' ? {} : { schema: schemaOf(answer, 'output') };
  const openness = 'It needs no credentials unless security.profile is strict.';
  return {
    operationId: name
      .toLowerCase()
      .replace('/v1', '')
      .replace('{', 'by-')
      .replace(/\W+(\w?)/g, (_all, first: string) => first.toUpperCase()),
    summary,
    ...(rule?.isOpen === true ? { description: openness } : {}),
    tags: [name.split('/')[2]],
    'x-permission': rule?.needs,
    ...(rule?.needs === 'nothing' ? { security: [] } : {}),
    ...inputOf(name, input),
    responses: {
      200: { description: 'The request has succeeded.', content: { [stream ?? JSON_TYPE]: body } },
      '4XX': { $ref: '#/components/responses/Refused' },
      '5XX': { $ref: '#/components/responses/Failed' },
    },
  };
}

function inputOf(endpoint: string, input: z.ZodObject): Json {
  const { properties = {}, required = [], ...rest } = schemaOf(input, 'input');
  const isInPath = (name: string): boolean => endpoint.includes(`{${name}}`);
  const isInBody = (name: string): boolean => endpoint.startsWith('POST') && !isInPath(name);
  const fields = Object.entries(properties);
  const parameters = fields
    .filter(([name]) => !isInBody(name))
    .map(([name, schema]) => ({
      name,
      in: isInPath(name) ? 'path' : 'query',
      required: required.includes(name),
      ...(typeof schema === 'object' && schema.type === 'array' ? { explode: false } : {}),
      schema,
    }));
  const inBody = fields.filter(([name]) => isInBody(name));
  if (inBody.length === 0) return { parameters };
  const schema = {
    ...rest,
    properties: Object.fromEntries(inBody),
    required: required.filter(isInBody),
  };
  return {
    parameters,
    requestBody: { required: schema.required.length > 0, content: { [JSON_TYPE]: { schema } } },
  };
}

function schemaOf(type: z.ZodType, io: 'input' | 'output'): z.core.JSONSchema.BaseSchema {
  const schema = z.toJSONSchema(type, {
    io,
    override: ({ jsonSchema }) => {
      if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
      // A client that was made from this file must go on working when a response gets another
      // field.
      if (io === 'output' && jsonSchema.additionalProperties === false)
        delete jsonSchema.additionalProperties;
    },
  });
  delete schema.$schema;
  return schema;
}

/** For the statuses that begin with this digit. */
function errorResponse(digit: number): Json {
  const codes = ERRORS.filter(([, { http }]) => Math.floor(http / 100) === digit).map(
    ([code, { http, retryable, meaning }]) => ({
      const: code,
      description: meaning,
      'x-status': http,
      'x-retryable': retryable,
    }),
  );
  const properties = { code: { type: 'string', oneOf: codes }, message: { type: 'string' } };
  return {
    description: 'The code says what went wrong. It is also in the header Assent-Code.',
    content: {
      [JSON_TYPE]: { schema: { type: 'object', required: ['code', 'message'], properties } },
    },
  };
}
