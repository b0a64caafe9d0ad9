// The names of queues and the ids of databases, and how they stand in place of a URL. Pure.
//
// Source: docs/workflow-protocol.md, "Queues".

import { invalidOption } from '../core/arguments.ts';

const NAME = /^[A-Za-z0-9][\w.:@-]{0,99}$/;
const NAME_RULE = 'at most 100 letters, digits and _.:@-, beginning with a letter or a digit';
const QUEUED_CHECK_BACK = /^queue:[^/]*\?barrier=/;

export function queueAddress(queue: unknown): string {
  // `queue:80` would be a host and a port.
  if (typeof queue === 'string' && NAME.test(queue) && !/^\d+$/.test(queue))
    return `queue:${queue}`;
  throw invalidOption('queue', `a name of ${NAME_RULE}, and not of digits only`, queue);
}

/** What a worker polls for, to get the check-backs of this database. */
export function addressOfDatabase(databaseId: string): string {
  return `db:${databaseId}`;
}

export function checkBackAddress(queue: unknown, databaseId: string): string {
  return `${queueAddress(queue)}?barrier=${addressOfDatabase(databaseId)}`;
}

/** A handwritten address could name another barrier than the one that commits. */
export function checkNotQueued(url: string, option: string): void {
  if (QUEUED_CHECK_BACK.test(url))
    throw invalidOption(option, 'a URL. For a queue, give the options queue and barrier', url);
}
