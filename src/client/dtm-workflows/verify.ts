// Verifies the callback URL of a workflow engine: creates a probe workflow without running it, and
// waits for the coordinator to call back and have it run. So the check takes the real path: the
// cluster's network, its egress policy, and the application's routing.

import type { Context } from '../context.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { pause } from '../core/clock.ts';
import type { TransactionRequest } from '../transactions/transaction.ts';

/** The no-op workflow that tests whether the coordinator can reach the callback URL. */
export const PROBE = {
  name: 'assent.verify-engine',
  /**
   * JSON that changes if it is parsed and serialized again, which exposes a handler that does so.
   */
  data: new TextEncoder().encode('{ "exact": 1.0 }'),
  options: { transaction: { retryIntervalSeconds: 1 } },
};

/**
 * How long to wait while callbacks fail: enough for three, because one may reach an instance that
 * is shutting down.
 */
const TIMEOUT_WITH_ERROR_MS = 8_000;
/**
 * How long to wait while no error is reported, as during a leader election, on a slow disk, or
 * while an operator has paused calls to the service.
 */
const TIMEOUT_WITHOUT_ERROR_MS = 30_000;
const QUERY_INTERVAL_MS = 100;
/**
 * gRPC has no query method, so it polls with prepareWorkflow. Each such request postpones the
 * callback, so the interval must leave time for one.
 */
const PREPARE_INTERVAL_MS = 3_000;

/** Creates the probe and watches it. Resolves to what is wrong with its callback, if anything. */
export async function callbackProblem(
  { coordinator, clock }: Context,
  probe: TransactionRequest,
): Promise<string | undefined> {
  await coordinator.prepareWorkflow(probe, {});
  const startedMs = clock.nowMs();
  const hasQuery = coordinator instanceof HttpCoordinator;
  for (;;) {
    await pause(clock, hasQuery ? QUERY_INTERVAL_MS : PREPARE_INTERVAL_MS);
    const record: { readonly status: string; readonly lastError?: string } | undefined = hasQuery
      ? await coordinator.query(probe.gid)
      : await coordinator.prepareWorkflow(probe, {});
    const error = record?.lastError;
    if (record?.status === 'succeed') return undefined;
    const problem = probeProblem(clock.nowMs() - startedMs, error);
    if (problem !== undefined) return problem;
  }
}

/** What is wrong with a probe that has not ended, or undefined while it may still. */
export function probeProblem(ageMs: number, error: string | undefined): string | undefined {
  if (ageMs < (error === undefined ? TIMEOUT_WITHOUT_ERROR_MS : TIMEOUT_WITH_ERROR_MS))
    return undefined;
  return error?.replace(/^callback of the workflow: /, '') ?? 'it was not called in time';
}
