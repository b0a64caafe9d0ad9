// The schemas of a workflow's calls to an external provider, such as a payment API.

import { z } from 'zod';
import { durationMs, json, named, object, stringMap, trueOrAbsent } from './workflow-fields.ts';

export const fieldValues = z.array(z.union([z.string(), z.int(), z.boolean(), z.null()])).max(32);
function responseFrom(statusMin: number) {
  const status = z.int().min(statusMin).max(499);
  const body = { path: z.string(), values: fieldValues, except: fieldValues };
  return z.union([status, object({ status, ...object(body).partial().shape })]);
}
/**
 * The responses by which an external provider, such as a payment API, definitely rejects a call.
 */
export const refusedBy = z.array(named('ProviderRefusal', responseFrom(400)));
export const refusedBy5xx = z
  .string()
  .describe('More of `refused_by`, as JSON text, which a node that takes no 5xx there ignores.');
export const unlistedErrors = named(
  'UnlistedErrors',
  object({ path: z.string(), except: fieldValues }),
);
const lookupResponses = z
  .array(named('LookupResponse', responseFrom(200)))
  .max(32)
  .optional();
export const outcome = named(
  'ProviderOutcome',
  object({
    field: object({
      path: z.string().describe('A JSON Pointer into the response.'),
      success: fieldValues.describe('It is empty only if a webhook reports the success.'),
      failure: fieldValues.optional(),
      ongoing: fieldValues.optional(),
    }).optional(),
  }),
);
const follow = named(
  'Follow',
  object({
    id: z.string().describe("A JSON Pointer to the provider's id of the payment."),
    url: z.string().optional().describe('Its lookup, in which {payment} stands for the id.'),
    cancel_url: z.string().optional(),
    webhooks: z.string().optional().describe('The `provider` of `reportPayments`.'),
    overdue_ms: durationMs.min(1_000).optional(),
  }),
).optional();
const implied = z
  .record(z.string(), z.record(z.string(), z.unknown()))
  .optional()
  .describe(
    "Fields of the request, by the JSON Pointer of the action's value that calls for them.",
  );
const compensationRules = named(
  'CompensationRules',
  object({
    follow,
    implied,
    fallback: object({
      when: refusedBy.max(32),
      url: z.string(),
      inputs: stringMap.optional(),
      outcome,
      already_undone: refusedBy.max(32).optional(),
      follow,
      implied,
    }).optional(),
  }),
);
export const idempotency = named(
  'Idempotency',
  object({
    header: z.string().optional(),
    lifetime_ms: durationMs.min(1_000).optional(),
    // `settle_ms`: how long an action may be in flight, before a lookup's "not found" is trusted.
    lookup: object({
      url: z.string(),
      settle_ms: durationMs.min(1_000).optional(),
      found: lookupResponses,
      not_found: lookupResponses,
      result: z.string().optional().describe("A JSON Pointer to the action's response."),
      outcome: outcome.optional(),
    }).optional(),
    in_body: trueOrAbsent.describe(
      'The payload has {idempotency_key}. The cluster also detects that.',
    ),
    already_undone: refusedBy.max(32).optional().describe('Only for a compensation.'),
    follow,
    compensation: compensationRules.optional().describe('Only for a compensation.'),
  }),
);
/** The request fields of a call with an idempotency key. */
export const idempotentCallFields = {
  payload: json.optional(),
  headers: stringMap.optional(),
  method: z.enum(['POST', 'PUT', 'PATCH', 'DELETE']).optional(),
  encoding: z.enum(['json', 'form']).optional(),
  outcome: outcome.optional(),
};
/** Without a URL, the step or compensation is a function that the worker runs ("code"). */
