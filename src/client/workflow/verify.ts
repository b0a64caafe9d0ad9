// Checks a callback URL with a workflow that is created and left to the coordinator's callback. So
// the check takes the real path: the cluster's network, its egress policy, and the application's routing.

import { pause } from '../clock.ts';
import type { Context } from '../context.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import type { TransactionRequest } from '../transaction.ts';

export const PROBE = {
  name: 'assent.verify-engine',
  /** JSON that does not survive being parsed and written again. */
  data: new TextEncoder().encode('{ "exact": 1.0 }'),
  options: { transaction: { retryIntervalSeconds: 1 } },
};

/** What an engine of an earlier version responds, which shows that the URL is right. */
const OLDER_ENGINE = new RegExp(`${PROBE.name}\\W+is not registered`);
/** Time for three callbacks, because one may reach an instance that is shutting down. */
const FAILING_MS_MAX = 8_000;
/** A leader election, a slow disk or a paused target gives no error to report. */
const SILENT_MS_MAX = 30_000;
const QUERY_PAUSE_MS = 100;
/** gRPC has no query. A prepareWorkflow postpones the callback, so it must leave time for one. */
const PREPARE_PAUSE_MS = 3_000;

/** Creates the probe and watches it. Resolves to what is wrong with its callback, if anything. */
export async function callbackProblem(
  { coordinator, clock }: Context,
  probe: TransactionRequest,
): Promise<string | undefined> {
  await coordinator.prepareWorkflow(probe, {});
  const startedMs = clock.nowMs();
  const hasQuery = coordinator instanceof HttpCoordinator;
  for (;;) {
    await pause(clock, hasQuery ? QUERY_PAUSE_MS : PREPARE_PAUSE_MS);
    const record: { readonly status: string; readonly lastError?: string } | undefined = hasQuery
      ? await coordinator.query(probe.gid)
      : await coordinator.prepareWorkflow(probe, {});
    const error = record?.lastError;
    if (record?.status === 'succeed' || OLDER_ENGINE.test(error ?? '')) return undefined;
    if (clock.nowMs() - startedMs >= (error === undefined ? SILENT_MS_MAX : FAILING_MS_MAX)) {
      const silent = `no callback reached a workflow engine within ${SILENT_MS_MAX / 1000} s`;
      return error?.replace(/^callback of the workflow: /, '') ?? silent;
    }
  }
}
