// The calls to one target service that wait for a connection. Each route (URL path or gRPC method)
// has a FIFO queue, and the queues take turns, so that a burst on one does not delay the others.

interface RouteQueue<Call> {
  calls: Call[];
  head: number;
}

const COMPACT_AT = 1024;

export class CallQueue<Call> {
  /** Most calls find the queue empty and leave it at once, so the first needs no `RouteQueue`. */
  #first: Call | undefined;
  /** The non-empty queues by route, in round-robin order. */
  readonly #queues = new Map<string | undefined, RouteQueue<Call>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(call: Call, route: string | undefined): void {
    this.#size += 1;
    if (this.#size === 1) {
      this.#first = call;
      return;
    }
    const queue = this.#queues.get(route);
    if (queue === undefined) this.#queues.set(route, { calls: [call], head: 0 });
    else queue.calls.push(call);
  }

  take(): Call | undefined {
    const call = this.#first ?? this.#takeFromNextRoute();
    this.#first = undefined;
    if (call !== undefined) this.#size -= 1;
    return call;
  }

  #takeFromNextRoute(): Call | undefined {
    const [next] = this.#queues;
    if (next === undefined) return undefined;
    const [route, queue] = next;
    const call = queue.calls[queue.head];
    queue.head += 1;
    this.#queues.delete(route);
    if (queue.head < queue.calls.length) this.#queues.set(route, queue);
    if (queue.head === COMPACT_AT) {
      queue.calls = queue.calls.slice(COMPACT_AT);
      queue.head = 0;
    }
    return call;
  }
}
