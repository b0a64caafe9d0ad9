// The client of the cluster's routes for queues. Each request is one attempt at one node, because
// a poll is outdated by its retry, and the cluster delivers again what has no answer.

import type { Coordinator } from '../coordinator/coordinator.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { CoordinatorError, UsageError } from '../core/errors.ts';
import { isJsonObject } from '../core/realms.ts';

/** The cluster ends a poll after 3 s, so a later response is lost. */
const POLL_TIMEOUT_MS = 5_000;
export const ANSWERS_MAX = 256;
const ANSWER_TIMEOUT_MS = 2_000;

export interface Poll {
  readonly worker: string;
  readonly label: string;
  readonly seq: number;
  readonly workflows: readonly string[];
  readonly barriers: readonly string[];
  readonly room: number;
  readonly leaving?: true;
}

/** A workflow to resume, or a check-back. */
export interface WorkItem {
  readonly id: string;
  readonly gid: string;
  readonly workflow?: string;
  readonly barrier?: string;
  readonly barrier_age?: number;
}

export interface Reply {
  readonly outcome: 'committed' | 'not_committed' | 'busy' | 'error';
  readonly detail?: string;
}

export interface Answer extends Reply, Pick<WorkItem, 'id' | 'gid'> {}

export class QueueWire {
  readonly queue: string;
  readonly #coordinator: HttpCoordinator;

  constructor(coordinator: Coordinator, queue: string) {
    if (!(coordinator instanceof HttpCoordinator))
      throw new UsageError('queues need an HTTP client, and this one uses gRPC');
    this.#coordinator = coordinator;
    this.queue = queue;
  }

  async poll(poll: Poll, signal: AbortSignal): Promise<readonly WorkItem[]> {
    const body = { queue: this.queue, ...poll };
    const { work } = await this.#coordinator
      .sendOnce('pollQueue', body, { signal, timeoutMs: POLL_TIMEOUT_MS })
      .catch((error: unknown) => {
        if (!(error instanceof CoordinatorError) || error.status !== 404) throw error;
        const message = `queues need an Assent cluster (${error.message})`;
        throw new CoordinatorError(message, error.status, 'none');
      });
    if (Array.isArray(work) && work.every(isWorkItem)) return work;
    throw new CoordinatorError('no work in the response to pollQueue', 200, 'none');
  }

  async answer(answers: readonly Answer[], signal: AbortSignal): Promise<void> {
    const options = { signal, timeoutMs: ANSWER_TIMEOUT_MS };
    await this.#coordinator.sendOnce('answerQueue', { queue: this.queue, answers }, options);
  }
}

function isWorkItem(item: unknown): item is WorkItem {
  return isJsonObject(item) && typeof item['id'] === 'string' && typeof item['gid'] === 'string';
}
