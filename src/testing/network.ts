// The test kit's in-memory network, which carries requests to the cluster and to the test's
// services.
//
// Invariant: a request to a URL at which the test serves nothing fails as a refused connection.

import { asError } from '../base/errors.ts';
import { outsideAttempt } from '../client/core/attempt.ts';
import {
  branchRefOf,
  CLUSTER_URL,
  connectionRefused,
  connectionReset,
  type ReceivedResponse,
  type SentRequest,
  textResponse,
} from './messages.ts';
import { type Handler, handlerOf, prefixOf } from './services.ts';
import type { VirtualTime } from './time.ts';
import type { Service, ServiceCall } from './types.ts';

const CALLS_MAX = 10_000;

type RecordedCall = { -readonly [Field in keyof ServiceCall]: ServiceCall[Field] };

/**
 * A fake external API that uses idempotency keys, such as a payment provider, with the settings
 * that an exploration (the test kit's search through injected failures) needs.
 */
export interface ServedProvider {
  readonly keyLifetimeMs: number;
  readonly declineStatus: number;
  readonly delayMsMax: number;
  handle(sent: SentRequest): Promise<ReceivedResponse>;
}

interface ServedHandler {
  readonly handler: Handler;
  readonly provider?: ServedProvider;
}

export class Network {
  /** The last `CALLS_MAX` calls. */
  readonly calls: RecordedCall[] = [];
  /** Set by an exploration, which intercepts every request, and decides whether to deliver it. */
  intercept: ((sent: SentRequest) => Promise<ReceivedResponse>) | undefined;
  readonly #time: VirtualTime;
  readonly #cluster: Handler;
  readonly #services = new Map<string, ServedHandler>();

  constructor(time: VirtualTime, cluster: Handler) {
    this.#time = time;
    this.#cluster = cluster;
  }

  serve(at: string, service: Service): () => void {
    const prefix = prefixOf(at);
    const served = { handler: handlerOf(service, prefix) };
    this.#services.set(prefix, served);
    return () => {
      if (this.#services.get(prefix) === served) this.#services.delete(prefix);
    };
  }

  serveProvider(at: string, provider: ServedProvider): void {
    this.#services.set(prefixOf(at), { handler: (sent) => provider.handle(sent), provider });
  }

  providerAt({ origin, pathname }: URL): ServedProvider | undefined {
    return this.#servedAt(origin + pathname)?.provider;
  }

  send(sent: SentRequest): Promise<ReceivedResponse> {
    return this.intercept?.(sent) ?? this.deliver(sent);
  }

  async deliver(sent: SentRequest): Promise<ReceivedResponse> {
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

  #handle(sent: SentRequest, call: RecordedCall): Promise<ReceivedResponse> {
    const handler = this.#servedAt(call.url)?.handler;
    return new Promise((resolve, reject) => {
      if (handler === undefined) throw connectionRefused(`the test has no service at ${call.url}`);
      const options = { isDetached: true, onKilled: () => reject(connectionReset()) };
      const name = `the handler of ${sent.method} ${call.url}`;
      this.#time.work
        .run(name, () => outsideAttempt(() => handler(sent)), options)
        .then(resolve, (error: unknown) => {
          // Respond with 500, as a web framework does.
          call.error = error;
          resolve({ ...textResponse(500, 'Internal Server Error'), thrown: asError(error) });
        });
    });
  }

  /** The service with the longest prefix. */
  #servedAt(url: string): ServedHandler | undefined {
    for (let end = url.length; end > 0; end = url.lastIndexOf('/', end - 1)) {
      const served = this.#services.get(url.slice(0, end));
      if (served !== undefined) return served;
    }
    return undefined;
  }

  #record(sent: SentRequest): RecordedCall {
    const { from, method, url, headers, body } = sent;
    const { gid, branchId, op } = branchRefOf(sent);
    const call = {
      from,
      url: url.origin + url.pathname,
      gid,
      branchId,
      op,
      method,
      headers: Object.fromEntries(headers.map(([name, value]) => [name.toLowerCase(), value])),
      body: body?.toString() ?? '',
      atMs: this.#time.nowMs,
      status: undefined,
      response: '',
    };
    if (this.calls.push(call) > CALLS_MAX) this.calls.shift();
    return call;
  }
}
