// A replicated queue of the gids of workflows that wait for a target service's rate or concurrency
// limit. It is stored in pages, so that its length does not affect the cost of a command.

import { assertThat } from '../../../../raft/index.ts';
import { Catalog, type MutableState, type ReadableState } from '../../../state/index.ts';

/**
 * The workflows of one name and worker (the process that runs them) that wait for the same limits.
 * Their sequence numbers are `first` to `next` - 1.
 */
export interface Queue {
  readonly id: string;
  /** Only in the queue of a name: the id of the queue that its worker's workflows share. */
  readonly sharedId?: string;
  /** The URL path prefixes whose limits they wait for. The empty one is the whole service. */
  readonly prefixes: readonly string[];
  first: number;
  next: number;
  /** Present while its worker seems to be down: when to try the next workflow. */
  probeAtMs?: number | undefined;
}

const PAGE_GIDS = 64;
/** The pages of all queues. Each maps sequence numbers to gids. */
const PAGES = new Catalog<Readonly<Record<number, string>>>('permit-queue-pages', 4_096);

function pageOf({ id }: Queue, seq: number): string {
  return `${id}.${Math.floor(seq / PAGE_GIDS)}`;
}

export function lengthOf({ first, next }: Queue): number {
  return next - first;
}

export function gidAt(state: ReadableState, queue: Queue, seq: number): string | undefined {
  const isWithin = seq >= queue.first && seq < queue.next;
  return isWithin ? PAGES.get(state, pageOf(queue, seq))?.[seq] : undefined;
}

/** Returns the entry's sequence number, or undefined if all pages are in use. */
export function push(
  state: MutableState,
  queue: Queue,
  gid: string,
  end: 'front' | 'back',
): number | undefined {
  const seq = end === 'front' ? queue.first - 1 : queue.next;
  const page = pageOf(queue, seq);
  if (!PAGES.put(state, page, { ...PAGES.get(state, page), [seq]: gid })) return undefined;
  if (end === 'front') queue.first = seq;
  else queue.next = seq + 1;
  return seq;
}

/** Removes the first entry of a queue that is not empty. */
export function shift(state: MutableState, queue: Queue): void {
  assertThat(lengthOf(queue) > 0, 'an entry was taken from an empty queue');
  const page = pageOf(queue, queue.first);
  queue.first += 1;
  if (lengthOf(queue) === 0 || pageOf(queue, queue.first) !== page) PAGES.delete(state, page);
}
