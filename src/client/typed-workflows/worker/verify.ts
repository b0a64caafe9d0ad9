// Checks a worker's callback URL, at which the cluster resumes workflows. It starts a probe
// workflow that can only end through a callback, so the check takes the real path: the cluster's
// network, its egress policy, and the application's routing.

import { type Clock, pause } from '../../core/clock.ts';
import { UsageError } from '../../core/errors.ts';
import { probeProblem } from '../../dtm-workflows/verify.ts';
import type { Flow, Workflow } from '../definition.ts';
import type { WorkflowHandle } from '../handle.ts';
import { PROBE_NAME } from '../start-request.ts';

export const PROBE_WORKFLOW: Workflow = {
  name: PROBE_NAME,
  retryInterval: '1s',
  // The timeout cleans up after a worker that dies meanwhile.
  timeout: '1m',
  onTimeout: 'cancel',
  run: (flow: Flow) => flow.sleep('callback', 1),
};

const POLL_MS_MIN = 5;
const POLL_MS_MAX = 500;

export async function verifyCallback(
  start: () => Promise<WorkflowHandle>,
  clock: Clock,
  callback: string,
): Promise<void> {
  const probe = await start();
  const startedMs = clock.nowMs();
  for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(POLL_MS_MAX, 2 * pauseMs)) {
    await pause(clock, pauseMs);
    const { status, error } = await probe.status();
    if (status === 'succeed') return;
    const problem = probeProblem(clock.nowMs() - startedMs, error);
    if (problem === undefined) continue;
    await probe.cancel('the callback failed').catch(() => undefined);
    throw new UsageError(
      `the cluster cannot resume workflows at the callback URL ${callback.replace(/\?.*/s, '')}: ${problem}`,
    );
  }
}
