// Keeps transactions on commit from holding connections while the cluster is down. Once a prepare
// is slow or has failed, further attempts wait for the cluster before they take a connection.

import type { Context } from '../context.ts';
import type { AttemptOptions, Coordinator } from '../coordinator/coordinator.ts';
import { CancelledRetryError } from '../coordinator/failover.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { CancelledError, UnavailableError } from '../core/errors.ts';

/** A prepare holds a connection and locks, and a submit delays a caller who needs no answer. */
export const REQUEST_MS_MAX = 5_000;
const SLOW_MS = 100;

type Request<T> = (options: AttemptOptions) => Promise<T>;

interface Prepares {
  /** In the order of their beginning. */
  readonly open: Set<{ readonly sinceMs: number }>;
  /** The error of the last prepare, if that has not reached the cluster. */
  failure?: Error | undefined;
}

const PREPARES = new WeakMap<Coordinator, Prepares>();

class LateError extends Error {}

function preparesOf({ coordinator }: Context): Prepares {
  const prepares = PREPARES.get(coordinator) ?? { open: new Set() };
  PREPARES.set(coordinator, prepares);
  return prepares;
}

function isOutage(error: unknown): error is Error {
  return error instanceof LateError || error instanceof UnavailableError;
}

export async function watchedPrepare(
  context: Context,
  prepare: Request<unknown>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const prepares = preparesOf(context);
  const own = { sinceMs: context.clock.nowMs() };
  prepares.open.add(own);
  try {
    await bounded(context, REQUEST_MS_MAX, prepare, signal);
    prepares.failure = undefined;
  } catch (error) {
    if (isOutage(error)) prepares.failure = error;
    throw error;
  } finally {
    prepares.open.delete(own);
  }
}

/**
 * Waits for the cluster if it may be down. The returned function gives the error of an outage, if
 * this wait has found one. It also gives one that another prepare has found since, for example
 * while the caller was waiting for its database connection.
 */
export async function awaitCluster(
  context: Context,
  gid: string,
  signal: AbortSignal | undefined,
): Promise<() => Error | undefined> {
  const { clock, coordinator } = context;
  const prepares = preparesOf(context);
  const [oldest] = prepares.open;
  const isSlow = oldest !== undefined && clock.nowMs() - oldest.sinceMs >= SLOW_MS;
  // A query is the better probe, because it needs a quorum. But the gRPC API has no query.
  const probe: Request<unknown> = (options) =>
    coordinator instanceof HttpCoordinator
      ? coordinator.query(gid, options)
      : coordinator.newGid(options);
  try {
    if (prepares.failure !== undefined || isSlow)
      await bounded(context, REQUEST_MS_MAX, probe, signal);
  } catch (error) {
    if (isOutage(error) || error instanceof CancelledError) return () => error;
  }
  const known = prepares.failure;
  return () => (prepares.failure === known ? undefined : prepares.failure);
}

/** Gives a request a deadline, and each endpoint half of it, so that one hung node cannot use it up. */
export async function bounded<T>(
  { clock }: Context,
  timeoutMs: number,
  request: Request<T>,
  signal?: AbortSignal,
): Promise<T> {
  const controller = new AbortController();
  const stop = (): void => controller.abort(signal?.reason);
  const late = new LateError(`the cluster has not accepted the request within ${timeoutMs} ms`);
  const cancel = clock.after(timeoutMs, () => controller.abort(late), 'timeout');
  signal?.addEventListener('abort', stop, { once: true });
  if (signal?.aborted === true) stop();
  try {
    return await request({ signal: controller.signal, attemptTimeoutMs: timeoutMs / 2 });
  } catch (error) {
    if (!(error instanceof CancelledError) || error.cause !== late) throw error;
    throw error instanceof CancelledRetryError
      ? new LateError(`${late.message}: ${error.failures}`)
      : late;
  } finally {
    cancel();
    signal?.removeEventListener('abort', stop);
  }
}
