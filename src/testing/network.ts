// Carries requests to the cluster and to the test's services.
//
// Invariant: a request to a URL that the test has not given fails here, as a refused connection.

import { asError } from '../base/errors.ts';
import {
  CLUSTER_URL,
  connectionRefused,
  connectionReset,
  type Received,
  type Sent,
  textReceived,
} from './messages.ts';
import { type Handler, handlerOf } from './services.ts';
import type { VirtualTime } from './time.ts';
import type { Service, ServiceCall } from './types.ts';

const CALLS_MAX = 10_000;

type RecordedCall = { -readonly [Field in keyof ServiceCall]: ServiceCall[Field] };

export class Network {
  /** The newest `CALLS_MAX`. */
  readonly calls: RecordedCall[] = [];
  /** An exploration takes every request here, and delivers it or not. */
  intercept: ((sent: Sent) => Promise<Received>) | undefined;
  readonly #time: VirtualTime;
  readonly #cluster: Handler;
  readonly #services = new Map<string, Handler>();

  constructor(time: VirtualTime, cluster: Handler) {
    this.#time = time;
    this.#cluster = cluster;
  }

  serve(at: string, service: Service): () => void {
    const url = URL.canParse(at) ? new URL(at) : undefined;
    if (url === undefined || !/^https?:$/.test(url.protocol) || url.origin === CLUSTER_URL) {
      throw new TypeError(`a service needs an HTTP URL of its own, such as http://bank, got ${at}`);
    }
    const prefix = url.origin + url.pathname.replace(/\/+$/, '');
    const handler = handlerOf(service, prefix);
    this.#services.set(prefix, handler);
    return () => {
      if (this.#services.get(prefix) === handler) this.#services.delete(prefix);
    };
  }

  send(sent: Sent): Promise<Received> {
    return this.intercept?.(sent) ?? this.deliver(sent);
  }

  async deliver(sent: Sent): Promise<Received> {
    const { url } = sent;
    if (url.origin === CLUSTER_URL && sent.from === 'program') return this.#cluster(sent);
    const call = this.#record(sent);
    try {
      const received = await this.#handle(sent, call);
      call.status = received.status;
      call.response = received.body.toString();
      return received;
    } catch (error) {
      call.error = error;
      throw error;
    } finally {
      this.#time.noteEvent();
    }
  }

  #handle(sent: Sent, call: RecordedCall): Promise<Received> {
    const handler = this.#handlerAt(call.url);
    return new Promise((resolve, reject) => {
      if (handler === undefined) throw connectionRefused(`the test has no service at ${call.url}`);
      const options = { isDetached: true, onKilled: () => reject(connectionReset()) };
      const name = `the handler of ${sent.method} ${call.url}`;
      this.#time.work
        .run(name, () => handler(sent), options)
        .then(resolve, (error: unknown) => {
          // As a framework does.
          call.error = error;
          resolve({ ...textReceived(500, 'Internal Server Error'), thrown: asError(error) });
        });
    });
  }

  /** The service with the longest prefix. */
  #handlerAt(url: string): Handler | undefined {
    for (let end = url.length; end > 0; end = url.lastIndexOf('/', end - 1)) {
      const handler = this.#services.get(url.slice(0, end));
      if (handler !== undefined) return handler;
    }
    return undefined;
  }

  #record({ from, url, body }: Sent): RecordedCall {
    const call = {
      from,
      url: url.origin + url.pathname,
      gid: url.searchParams.get('gid') ?? '',
      branchId: url.searchParams.get('branch_id') ?? '',
      op: url.searchParams.get('op') ?? '',
      body: body?.toString() ?? '',
      atMs: this.#time.nowMs,
      status: undefined,
      response: '',
    };
    if (this.calls.push(call) > CALLS_MAX) this.calls.shift();
    return call;
  }
}
