// The events of one checkpoint (a worker's request that records a workflow's last results and next
// steps). Events that do not fit wait for the next one, so that request size limits do not limit
// the workflow.

import type { WorkflowEvent } from '../wire-types.ts';

/** The protocol's limits on the events and the child workflows in one checkpoint. */
export const EVENTS_MAX = 1_000;
const CHILDREN_MAX = 200;
/** Well below the 1 MiB that proxies commonly allow. The last event may go beyond it. */
const CHARS_MAX = 256 * 1024;
/**
 * Room for the events that are added even to a full batch: `started`, the `suspend` that follows a
 * `fail`, and the `reject` of an invalid signal, which follows the failed result of its wait.
 */
const RESERVED_EVENT_SLOTS = 3;

/** Collects the workflow events of one checkpoint request, up to its size limits. */
export class Batch {
  readonly events: WorkflowEvent[] = [];
  readonly #eventsMax: number;
  #chars = 0;
  #childCount = 0;

  constructor(eventsMax: number) {
    this.#eventsMax = Math.min(eventsMax, EVENTS_MAX - RESERVED_EVENT_SLOTS);
  }

  get isFull(): boolean {
    return (
      this.events.length >= this.#eventsMax ||
      this.#chars >= CHARS_MAX ||
      this.#childCount >= CHILDREN_MAX
    );
  }

  add(event: WorkflowEvent): void {
    this.events.push(event);
    if (event.type === 'child') this.#childCount += 1;
    this.#chars += JSON.stringify(event).length;
  }
}
