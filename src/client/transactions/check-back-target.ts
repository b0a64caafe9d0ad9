// Where the check-back of a two-phase message goes: to a URL, or through a queue to a barrier. Pure.

import { checkFields, checkUrl, invalidOption } from '../core/arguments.ts';
import { UsageError } from '../core/errors.ts';
import { isJsonObject } from '../core/realms.ts';
import { checkBackAddress, checkNotQueued, queueAddress } from '../queues/address.ts';
import { type CheckBackBarrier, isBarrier } from '../queues/check-backs.ts';

/** A worker of this queue answers the check-back, if it has a barrier on this barrier's table. */
export interface QueuedCheckBack {
  readonly queue: string;
  readonly barrier: CheckBackBarrier;
}

/** The `query_prepared` of a message. Empty: there is no check-back. */
export function checkBackAddressOf(given: string | QueuedCheckBack): string | Promise<string> {
  if (typeof given === 'string' || !isJsonObject(given) || !('queue' in given)) {
    checkUrl(given, 'queryPrepared');
    checkNotQueued(given as string, 'queryPrepared');
    return given as string;
  }
  checkFields(given, 'a check-back through a queue', { queue: true, barrier: true });
  const { queue, barrier } = given;
  if (!isBarrier(barrier)) throw new UsageError('a check-back through a queue needs its barrier');
  queueAddress(queue);
  return Promise.resolve(barrier.databaseId()).then((id) => checkBackAddress(queue, id));
}

/** The `query_prepared` of a transaction on commit, once its database's id is known. */
export function checkBackOnCommit({
  checkBack,
  queue,
}: {
  readonly checkBack?: string | undefined;
  readonly queue?: string | undefined;
}): (databaseId: string) => string {
  if (queue !== undefined) {
    queueAddress(queue);
    if (checkBack === undefined) return (databaseId) => checkBackAddress(queue, databaseId);
    throw new UsageError('give checkBack or queue, but not both');
  }
  const allowed = 'a URL, unless there is the option queue';
  checkUrl(checkBack, 'checkBack', allowed);
  if (checkBack === undefined || checkBack === '')
    throw invalidOption('checkBack', allowed, checkBack);
  checkNotQueued(checkBack, 'checkBack');
  // The address of a gRPC method has no query.
  if (!/^https?:/.test(checkBack)) return () => checkBack;
  const [url = ''] = checkBack.split('#');
  return (databaseId) => `${url}${url.includes('?') ? '&' : '?'}barrier_db=${databaseId}`;
}
