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

/**
 * Starts a cluster with the real engine inside this process. It opens no port, and its time can be
 * skipped.
 *
 * @example
 * ```ts
 * const cluster = await startCluster({ withoutReceipts: ['http://mail'] });
 * cluster.serve('http://mail', () => Response.json({}));
 * await cluster.client.msg({ gid: 'hi', delaySeconds: 3600 }).add({ action: 'http://mail/hi' }).submit();
 * assert.equal((await cluster.ended('hi')).status, 'succeed');
 * await cluster.close();
 * ```
 */
export async function startCluster<Client = AssentClient>(
  options: ClusterOptions<Client> = {},
): Promise<TestCluster<Client>> {
  const cluster: TestCluster = await startMemoryCluster(options as ClusterOptions);
  return cluster as TestCluster<Client>;
}

/**
 * Runs a transaction under every sequence of up to `depth` failures, the shortest first, and checks
 * an invariant after each run. Throws an `ExplorationError` for the first sequence that causes a
 * problem. It also throws if no run succeeds, as with a misspelt URL.
 *
 * @example
 * ```ts
 * declare function openBank(): { fetch(request: Request): Promise<Response>; balance(): number };
 * const debit = { action: 'http://bank/debit', compensate: 'http://bank/refund', payload: 30 };
 *
 * await explore({
 *   setup(cluster) {
 *     const bank = openBank();
 *     cluster.serve('http://bank', bank);
 *     return bank;
 *   },
 *   transaction: (cluster) => cluster.client.saga().add(debit).submit(),
 *   invariant: (bank, { status }) => bank.balance() === (status === 'succeed' ? -30 : 0),
 * });
 * ```
 */
export function explore<State, Value = unknown, Client = AssentClient>(
  scenario: Scenario<State, Value, Client>,
): Promise<Exploration> {
  return search(scenario as unknown as Scenario<unknown>);
}

/**
 * Tests one handler. It delivers the action, the compensation and the confirm twice, fails them
 * before and after each barrier commit, and sends the compensation first. On Redis, it cannot fail
 * a call before its commit.
 *
 * Throws if the state then differs from the state after a single delivery, or if a successful call
 * changes nothing.
 *
 * @example
 * ```ts
 * declare const debit: BranchHandler, refund: BranchHandler;
 * declare function resetBalance(): Promise<void>;
 * declare function readBalance(): Promise<number>;
 *
 * await checkHandler({
 *   payload: { cents: 30 },
 *   restores: true,
 *   async setup() {
 *     await resetBalance();
 *     return { action: debit, compensate: refund, state: readBalance };
 *   },
 * });
 * ```
 */
export function checkHandler<Client = AssentClient>(check: HandlerCheck<Client>): Promise<void> {
  return runHandlerCheck(check as unknown as HandlerCheck);
}
