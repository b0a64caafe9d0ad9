// A branch endpoint with a typed payload, independent of any framework.

import { VERDICT_HEADER } from '../../shared/responses/receipts.ts';
import type { Branch, QuerySource } from '../branches/branch.ts';
import { type BranchHttpAnswer, httpAnswerOf, serveBranch } from '../branches/branch-response.ts';
import { UsageError } from '../core/errors.ts';
import { outputOfExpired, validateAsOf } from '../core/past-validation.ts';
import { isSchema, type OutputOf, type Schema, typed, validate } from '../core/schema.ts';

/** These must succeed, although a date in their payload may have passed since the first phase. */
const SECOND_PHASE = new Set(['compensate', 'rollback', 'cancel', 'confirm']);

/** Receives what a handler threw, unless that is a FailureError or an OngoingError. */
export type ErrorListener = (error: unknown) => void;

export interface BranchHandler {
  /** `payload` is the parsed JSON body, or undefined if there is none. It does not reject. */
  serve(query: QuerySource, payload: unknown, onError?: ErrorListener): Promise<BranchHttpAnswer>;
}

/**
 * The response to a malformed request. It causes a retry and not a rollback: usually the two sides
 * are of different versions, and the coordinator's retry succeeds once that is fixed.
 */
export function badRequest(status: number, message: string): BranchHttpAnswer {
  return { ...httpAnswerOf(new UsageError(message)), status };
}

/** The output for a payload that an earlier call of the branch may have acted on. */
async function acceptedEarlier(
  { op, hints }: Branch,
  schema: Schema,
  payload: unknown,
): Promise<{ readonly value: unknown } | undefined> {
  if (SECOND_PHASE.has(op)) return outputOfExpired(schema, () => payload);
  // The age is that of the first attempt whose outcome is unknown.
  if (hints.ageSeconds <= 0) return undefined;
  return await validateAsOf(schema, () => payload, Date.now() - 1_000 * hints.ageSeconds);
}

/**
 * Defines the handler of a step or a compensation. The handler validates the payload, calls
 * `execute`, and sends the result as JSON. To refuse the step, throw a `FailureError`. After any
 * other error, the call is retried, so do all database work inside a barrier.
 *
 * @example
 * ```ts
 * const debit = branchHandler(z.object({ cents: z.int() }), async (branch, { cents }) => {
 *   await barrier.call(branch, async (db) => {
 *     const sql = 'UPDATE account SET cents = cents - $1 WHERE id = 7 AND cents >= $1';
 *     if ((await db.query(sql, [cents])).rowCount === 0) throw new FailureError('insufficient funds');
 *   });
 * });
 * ```
 */
export function branchHandler<Payload extends Schema>(
  payload: Payload,
  execute: (branch: Branch, payload: OutputOf<Payload>) => unknown,
): BranchHandler;
export function branchHandler(
  execute: (branch: Branch, payload: unknown) => unknown,
): BranchHandler;
export function branchHandler(...given: readonly unknown[]): BranchHandler {
  const [schema, handler] = typeof given[1] === 'function' ? given : [typed(), ...given];
  // ArkType's schemas are functions too.
  if (!isSchema(schema) || typeof handler !== 'function' || isSchema(handler)) {
    throw new UsageError(
      'branchHandler takes a Standard Schema, which is optional, and a function',
    );
  }
  const execute = handler as (branch: Branch, payload: unknown) => unknown;
  return {
    async serve(query, payload, onError) {
      const invalid: string[] = [];
      const validateAndRun = async (branch: Branch): Promise<unknown> => {
        const validated = await validate(schema, payload);
        if ('value' in validated) return await execute(branch, validated.value);
        const expired = await acceptedEarlier(branch, schema, payload);
        if (expired) return await execute(branch, expired.value);
        invalid.push(validated.problem);
        return undefined;
      };
      const response = await serveBranch(query, validateAndRun, onError);
      return invalid.length === 0
        ? response
        : {
            ...badRequest(400, `invalid payload: ${invalid.join()}`),
            headers: { ...response.headers, [VERDICT_HEADER]: 'error' },
          };
    },
  };
}
