// The side of a worker that polls its queue. Workflows and check-backs have a poller each, so that
// each has its own room: a full worker still answers check-backs, and only a few at a time.

import type { Context } from '../../context.ts';
import { invalidOption } from '../../core/arguments.ts';
import { UsageError } from '../../core/errors.ts';
import { type CheckBackBarrier, CheckBacks, checkBarriers } from '../../queues/check-backs.ts';
import { logToConsole } from '../../queues/connection-log.ts';
import { type Consumer, Poller } from '../../queues/poller.ts';
import { QueueWire } from '../../queues/wire.ts';

/** Includes the built-in workflows. */
const WORKFLOW_NAMES_MAX = 1_000;

export interface PollingOptions {
  /** The queue that the worker polls, and on which it starts workflows. */
  readonly queue: string;
  /** The barriers whose check-backs the worker answers. */
  readonly barriers?: readonly CheckBackBarrier[];
  /** Receives a line when polls fail, and when they succeed again. Default: `console.error`. */
  readonly log?: (message: string) => void;
}

export class Polling {
  readonly #barriers: readonly CheckBackBarrier[];
  readonly #pollers: readonly Poller[];

  constructor(context: Context, options: PollingOptions, workflows: Consumer) {
    const { queue, barriers = [], log = logToConsole } = options;
    if (typeof log !== 'function') throw invalidOption('log', 'a function', log);
    if (workflows.names.length > WORKFLOW_NAMES_MAX)
      throw new UsageError(`a worker with a queue has at most ${WORKFLOW_NAMES_MAX - 2} workflows`);
    this.#barriers = checkBarriers(barriers);
    const wire = new QueueWire(context.coordinator, queue);
    this.#pollers = [
      ...(workflows.names.length > 0 ? [workflows] : []),
      ...(barriers.length > 0 ? [new CheckBacks(context, this.#barriers)] : []),
    ].map((consumer) => new Poller({ context, wire, log }, consumer));
  }

  /** Otherwise nobody might answer the check-back after a crash. */
  checkRegistered(barrier: CheckBackBarrier): void {
    if (this.#barriers.includes(barrier)) return;
    throw new UsageError(
      'this barrier is not among the barriers of this worker. Add it to the option barriers of client.worker()',
    );
  }

  roomChanged(): void {
    for (const poller of this.#pollers) poller.roomChanged();
  }

  async close(): Promise<void> {
    await Promise.all(this.#pollers.map((poller) => poller.close()));
  }

  halt(): void {
    for (const poller of this.#pollers) poller.halt();
  }
}
