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
  readonly #lanes = new Map<string | undefined, RouteQueue<Call>>();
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
    const lane = this.#lanes.get(route);
    if (lane === undefined) this.#lanes.set(route, { calls: [call], head: 0 });
    else lane.calls.push(call);
  }

  take(): Call | undefined {
    const call = this.#first ?? this.#takeFromLane();
    this.#first = undefined;
    if (call !== undefined) this.#size -= 1;
    return call;
  }

  #takeFromLane(): Call | undefined {
    const [next] = this.#lanes;
    if (next === undefined) return undefined;
    const [route, lane] = next;
    const call = lane.calls[lane.head];
    lane.head += 1;
    this.#lanes.delete(route);
    if (lane.head < lane.calls.length) this.#lanes.set(route, lane);
    if (lane.head === COMPACT_AT) {
      lane.calls = lane.calls.slice(COMPACT_AT);
      lane.head = 0;
    }
    return call;
  }
}
