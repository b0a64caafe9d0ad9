// Tells systemd when the node has started (sd_notify), and what it is waiting for.
//
// A node that waits only for other nodes counts as started. Machines are started one after the
// other, and the first would otherwise block until the last one runs.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Check } from '../metrics/health.ts';
import type { StartupStatus } from '../metrics/status-source.ts';

/** The part of a node's status from which the report to systemd is derived. */
export interface NodeView {
  readonly startup: StartupStatus;
  readonly checks: readonly Check[];
  readonly knowsLeader: boolean;
}

export interface ServiceManagerDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly view: () => NodeView;
  readonly notify: (isStarted: boolean, status: string) => Promise<unknown>;
}

const STARTING_POLL_MS = 50;
const STARTED_POLL_MS = 1_000;
const NOTIFY_MS_MAX = 10_000;
const CATCHING_UP = 'catching up';
/** A node that has a leader and fails one of these health checks is still catching up. */
const PROGRESS_CHECKS: ReadonlySet<string> = new Set(['applied_lag', 'log_whole']);

/** Runs `systemd-notify`, because Node cannot write to a Unix datagram socket. */
export function systemdNotify(isStarted: boolean, status: string): Promise<unknown> {
  const args = [...(isStarted ? ['--ready'] : []), `--status=${status.replace(/\p{Cc}/gu, ' ')}`];
  return promisify(execFile)('systemd-notify', args, { timeout: NOTIFY_MS_MAX });
}

/**
 * `isStarted` is 'later' if the node counts as started only once this state has lasted a while.
 * Running peers respond within that time, and may reject the node's data.
 */
function stateOf({ startup, checks, knowsLeader }: NodeView): {
  isStarted: boolean | 'later';
  status: string;
} {
  const failed = checks.filter(({ ok }) => !ok).map(({ name }) => name);
  if (failed.length === 0) return { isStarted: true, status: 'ready' };
  if (failed.includes('not_draining')) return { isStarted: false, status: 'stopping' };
  if (startup.phase === 'waiting')
    return { isStarted: true, status: `waiting for other nodes: ${startup.reason ?? ''}` };
  if (startup.phase !== 'running') return { isStarted: false, status: 'opening its data' };
  if (!knowsLeader) return { isStarted: 'later', status: 'waiting for other nodes: no leader' };
  if (failed.some((name) => PROGRESS_CHECKS.has(name)))
    return { isStarted: false, status: CATCHING_UP };
  return { isStarted: 'later', status: `not ready: ${failed.join(', ')}` };
}

/** Polls the status for as long as the process runs, and reports its changes. */
export function reportToServiceManager(deps: ServiceManagerDeps, electionTimeoutMs: number): void {
  const { clock, logger } = deps;
  const startTimeoutMs = 5 * electionTimeoutMs;
  let reported = { isStarted: false, status: '' };
  let waitedMs = 0;
  let hasFailed = false;
  const poll = async (): Promise<void> => {
    const state = stateOf(deps.view());
    const { status } = state;
    waitedMs = state.isStarted === 'later' ? waitedMs + STARTING_POLL_MS : 0;
    const isStarted = reported.isStarted || state.isStarted === true || waitedMs > startTimeoutMs;
    const hasChanged = isStarted !== reported.isStarted || status !== reported.status;
    try {
      // Each report starts a process, so the brief states of a usual start are left out.
      if (hasChanged && (isStarted || status === CATCHING_UP)) {
        await deps.notify(isStarted, status);
        reported = { isStarted, status };
      }
    } catch (error) {
      if (!hasFailed) logger.error({ err: error }, 'systemd could not be notified');
      hasFailed = true;
    }
    clock.after(
      reported.isStarted || hasFailed ? STARTED_POLL_MS : STARTING_POLL_MS,
      () => void poll(),
    );
  };
  void poll();
}
