// A TCP proxy from each node to each other, with which they can be partitioned without privileges.

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';

export type LinkCommand =
  | {
      readonly kind: 'add';
      readonly ends: readonly number[];
      readonly host: string;
      readonly port: number;
    }
  | { readonly kind: 'isolate'; readonly id: number | undefined };

/** In a thread of its own, so that a stall of the load does not hold up heartbeats. */
export class Links {
  readonly #thread: Worker;

  /** `program`: the bundle of link-thread.ts. */
  constructor(program: string) {
    this.#thread = new Worker(program, { execArgv: [] });
  }

  /** Resolves to the address for node `from`. It has the same host, because certificates are bound to that. */
  async add(from: number, to: number, host: string, port: number): Promise<string> {
    this.#send({ kind: 'add', ends: [from, to], host, port });
    return `${host}:${String((await once(this.#thread, 'message'))[0])}`;
  }

  /** Cuts all links of one node, and heals the others. */
  isolate(id: number | undefined): void {
    this.#send({ kind: 'isolate', id });
  }

  async close(): Promise<void> {
    await this.#thread.terminate();
  }

  #send(command: LinkCommand): void {
    this.#thread.postMessage(command);
  }
}
