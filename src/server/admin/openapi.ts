// Generates the OpenAPI document of /v1 and the workflow routes, from the contract's schemas, the
// table of permissions, and the list of errors.

import { z } from 'zod';
import {
  DEV_ENDPOINTS,
  ENDPOINTS,
  type Endpoint,
  PAYMENT_ROUTES,
  QUEUE_ROUTES,
  WORKFLOW_ROUTES,
  WORKFLOW_SCHEMAS,
  WORKFLOW_VIEW,
} from '../../contract/index.ts';
import { DEV_RULES, RULES } from '../access/index.ts';
import { ERROR_CODES } from '../listener/errors.ts';
import { SUBCODES } from '../listener/subcodes.ts';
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

/** INVALID_REQUEST is omitted, because only dtm's routes respond with it. */
const ERRORS = Object.entries(ERROR_CODES).filter(([code]) => code !== 'INVALID_REQUEST');

const ANONYMOUS_ROUTE_NOTE =
  'Unless security.profile is strict, docs/reference/security.md says who needs no credentials for it.';

/** Any error of a workflow route. */
const WORKFLOW_ERROR_RESPONSE = {
  description:
    'A refusal has the status 409, and an invalid request 500 with the header Assent-Code: INVALID_REQUEST. Other errors are those of /v1.',
  content: {
    [JSON_TYPE]: {
      schema: {
        type: 'object',
        required: ['message'],
        properties: {
          message: { type: 'string' },
          detail: { type: 'string' },
          dtm_result: { const: 'FAILURE' },
          code: { type: 'string', examples: SUBCODES },
          outcome: { enum: ['none', 'unknown'] },
        },
      },
    },
  },
};

let cachedDocument: Json | undefined;

export const openApiHandlers = {
  'GET /v1/openapi.json': () => {
    cachedDocument ??= openApiDocument();
    return cachedDocument;
  },
} satisfies Partial<Handlers>;

export function openApiDocument(): Json {
  const paths: Record<string, Json> = {};
  const add = (name: string, described: Json): void => {
    const [method = '', path = ''] = name.split(' ');
    paths[path] = { ...paths[path], [method.toLowerCase()]: described };
  };
  for (const [name, endpoint] of Object.entries<Endpoint>({ ...ENDPOINTS, ...DEV_ENDPOINTS }))
    add(name, operation(name, endpoint));
  for (const [name, route] of Object.entries(WORKFLOW_ROUTES))
    add(name, workflowOperation(name, route));
  for (const [name, route] of Object.entries({ ...QUEUE_ROUTES, ...PAYMENT_ROUTES }))
    add(name, plainOperation(name, route));
  return {
    openapi: '3.1.0',
    info: {
      title: 'The API of Assent for operators and SDKs',
      version: '1',
      description:
        'Any node takes every request. Times are milliseconds since 1970 by the clock of the cluster. Later releases may add fields to responses.',
    },
    servers: [{ url: '/' }],
    security: Object.keys(SECURITY_SCHEMES).map((scheme) => ({ [scheme]: [] })),
    paths,
    components: {
      securitySchemes: SECURITY_SCHEMES,
      schemas: workflowSchemas(),
      responses: {
        Refused: errorResponse(4),
        Failed: errorResponse(5),
        NotDone: WORKFLOW_ERROR_RESPONSE,
      },
    },
  };
}

function operation(name: string, { summary, input, response, stream }: Endpoint): Json {
  const rule = RULES[name] ?? DEV_RULES[name];
  const body =
    stream === 'application/octet-stream' ? {} : { schema: schemaOf(response, 'output') };
  return {
    operationId: name
      .toLowerCase()
      .replace('/v1', '')
      .replace('{', 'by-')
      .replace(/\W+(\w?)/g, (_all, first: string) => first.toUpperCase()),
    summary,
    ...(rule?.allowsAnonymous === true ? { description: ANONYMOUS_ROUTE_NOTE } : {}),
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

function workerRouteOf(name: string, summary: string): Json {
  return {
    operationId: name.split('/').at(-1),
    summary,
    description: `See docs/workflow-protocol.md. ${ANONYMOUS_ROUTE_NOTE}`,
    tags: ['workflows'],
    'x-permission': RULES[name]?.needs,
  };
}

function plainOperation(
  name: string,
  {
    summary,
    input,
    response,
  }: { readonly summary: string; readonly input: z.ZodType; readonly response: z.ZodType },
): Json {
  const contentOf = (type: z.ZodType): Json => ({
    [JSON_TYPE]: { schema: schemaOf(type, 'output') },
  });
  return {
    ...workerRouteOf(name, summary),
    requestBody: { required: true, content: contentOf(input) },
    responses: {
      200: { description: 'Done.', content: contentOf(response) },
      default: { $ref: '#/components/responses/NotDone' },
    },
  };
}

function workflowOperation(
  name: string,
  { summary, input }: { readonly summary: string; readonly input: z.ZodType },
): Json {
  const contentOf = (type: z.ZodType): Json => ({
    [JSON_TYPE]: { schema: { $ref: referenceTo(WORKFLOW_SCHEMAS.get(type)?.id ?? '') } },
  });
  return {
    ...workerRouteOf(name, summary),
    ...(name.startsWith('GET')
      ? inputOf(name, input)
      : { requestBody: { required: true, content: contentOf(input) } }),
    responses: {
      200: { description: 'The workflow as it now stands.', content: contentOf(WORKFLOW_VIEW) },
      default: { $ref: '#/components/responses/NotDone' },
    },
  };
}

function referenceTo(id: string): string {
  return `#/components/schemas/${id}`;
}

/**
 * Requests are also described in `output` mode, which allows unknown fields, because a node ignores
 * those in workflow requests.
 */
function workflowSchemas(): Json {
  const { schemas } = z.toJSONSchema(WORKFLOW_SCHEMAS, {
    uri: referenceTo,
    override: ({ jsonSchema }) => relaxSchema(jsonSchema, 'output'),
  });
  for (const schema of Object.values(schemas)) {
    delete schema.$schema;
    delete schema.$id;
  }
  return schemas;
}

function inputOf(endpoint: string, input: z.ZodType): Json {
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
    override: ({ jsonSchema }) => relaxSchema(jsonSchema, io),
  });
  delete schema.$schema;
  return schema;
}

function relaxSchema(schema: z.core.JSONSchema.BaseSchema, io: 'input' | 'output'): void {
  if (schema.minimum === Number.MIN_SAFE_INTEGER) delete schema.minimum;
  if (schema.maximum === Number.MAX_SAFE_INTEGER) delete schema.maximum;
  // A client generated from this document must keep working when a response gets another field.
  if (io === 'output' && schema.additionalProperties === false) delete schema.additionalProperties;
}

/** Describes the errors whose status begins with this digit. */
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
