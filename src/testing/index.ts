// `assent/testing`: the real engine inside a test's process, with time that can be skipped.
//
// An application may pass its own copy of the client package (the option `library`). That copy
// differs only in the identity of its classes, so this file casts its `Client` type away, and the
// rest of the test kit uses `AssentClient`.

import type { AssentClient } from '../client/index.ts';
import { runHandlerCheck } from './check-handler.ts';
import { startMemoryCluster } from './cluster.ts';
import { search } from './explore/search.ts';
import type { ClusterOptions, Exploration, HandlerCheck, Scenario, TestCluster } from './types.ts';

export { checkStripe, type StripeCheckOptions } from './check-stripe.ts';
export { ExplorationError } from './exploration-error.ts';
export type * from './types.ts';

export async function startCluster<Client = AssentClient>(
  options: ClusterOptions<Client> = {},
): Promise<TestCluster<Client>> {
  const cluster: TestCluster = await startMemoryCluster(options as ClusterOptions);
  return cluster as TestCluster<Client>;
}

/**
 * Runs the transaction under every sequence of up to `depth` failures, the shortest first, in at
 * most `runsMax` runs.
 * @throws ExplorationError with the first that causes a problem (see `Finding`).
 */
export function explore<State, Value = unknown, Client = AssentClient>(
  scenario: Scenario<State, Value, Client>,
): Promise<Exploration> {
  return search(scenario as unknown as Scenario<unknown>);
}

/**
 * Delivers a handler's call twice, fails it before and after each commit, and sends its compensation
 * first. Throws if the state then differs from that after a single delivery.
 */
export function checkHandler<Client = AssentClient>(check: HandlerCheck<Client>): Promise<void> {
  return runHandlerCheck(check as unknown as HandlerCheck);
}
