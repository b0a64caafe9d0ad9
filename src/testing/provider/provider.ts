// A fake third-party service, such as a payment provider. It deduplicates by idempotency key, and
// has no branch barrier.

import { validateHeaderName } from 'node:http';
import { durationMs } from '../../client/core/duration.ts';
import { messageOf } from '../../client/core/errors.ts';
import { jsonResponse, type ReceivedResponse, type SentRequest } from '../messages.ts';
import type { Network } from '../network.ts';
import { checkOptions } from '../options.ts';
import { prefixOf, receivedOf, responseOf } from '../services.ts';
import type { VirtualTime } from '../time.ts';
import type { Provider, ProviderOptions, ProviderRequest, ServiceCall } from '../types.ts';
import { type KeyState, Keys } from './keys.ts';
import { fieldsOf, parametersOf, type Route, routesOf } from './routes.ts';
import { WebhookSigner } from './webhooks.ts';

const FLAGS = ['storesErrors', 'comparesRequests'] as const;
const OPTIONS = [
  'routes',
  'header',
  'keyLifetime',
  'declineStatus',
  'declineBody',
  'authorize',
  ...FLAGS,
];
const KEY_CHARS_MAX = 255;
const DELAY_MS_MAX = 600_000;
const DECLINED = { error: { code: 'declined', message: 'declined by the test' } };

const errorOf = (status: number, code: string, message: string): ReceivedResponse =>
  jsonResponse(status, { error: { code, message } });

/** A call that the test kit's fault injection has made slow. */
interface SlowCall {
  hasBeenRepeated: boolean;
  /** Finishes the call, and resolves when its response is stored. */
  readonly finish: () => Promise<unknown>;
}

export class MemoryProvider implements Provider {
  readonly keyLifetimeMs: number;
  readonly declineStatus: number;
  readonly #declineBody: object;
  readonly #prefix: string;
  readonly #header: string;
  readonly #routes: readonly Route[];
  readonly #authorize: ProviderOptions['authorize'];
  readonly #keys: Keys;
  readonly #signer: WebhookSigner;
  readonly #slow = new Map<string, SlowCall>();
  readonly #time: VirtualTime;
  readonly #network: Network;

  constructor(url: string, options: ProviderOptions, time: VirtualTime, network: Network) {
    check(options);
    const { header = 'Idempotency-Key', storesErrors = true, comparesRequests = true } = options;
    this.keyLifetimeMs = durationMs(options.keyLifetime ?? '24h', 'keyLifetime');
    if (this.keyLifetimeMs === 0) throw new TypeError('keyLifetime must be above 0');
    validateHeaderName(header);
    this.declineStatus = options.declineStatus ?? 402;
    this.#declineBody = options.declineBody ?? DECLINED;
    this.#prefix = prefixOf(url);
    this.#signer = new WebhookSigner(this.#prefix);
    this.#header = header;
    this.#routes = routesOf(options.routes);
    this.#authorize = options.authorize;
    this.#keys = new Keys({ lifetimeMs: this.keyLifetimeMs, storesErrors, comparesRequests });
    this.#time = time;
    this.#network = network;
  }

  /**
   * The longest delay of a slow or late call. No real network delays one until its idempotency key
   * has expired.
   */
  get delayMsMax(): number {
    return Math.min(DELAY_MS_MAX, this.keyLifetimeMs / 2);
  }

  get calls(): readonly ServiceCall[] {
    return this.#network.calls.filter(({ url }) => `${url}/`.startsWith(`${this.#prefix}/`));
  }

  lookup(key: string): Response {
    const unknown = errorOf(404, 'no_such_request', 'no request has had this key');
    return responseOf(responseTo(this.#keys.find(key)) ?? unknown);
  }

  readonly webhook: Provider['webhook'] = ({ webhooks }, content, options) =>
    this.#signer.request(webhooks, content, options, this.#time.nowMs);

  readonly fetch: Provider['fetch'] = async (input, init) => {
    const { work } = this.#time;
    const request = new Request(input, init);
    const { method, signal } = request;
    const body = request.body === null ? undefined : Buffer.from(await request.arrayBuffer());
    signal.throwIfAborted();
    const sending = this.#network.send({
      from: 'program',
      branch: work.current?.step,
      method,
      url: new URL(request.url),
      headers: [...request.headers],
      body,
    });
    const received = new Promise<ReceivedResponse>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error));
      sending.then(resolve, (cause: unknown) => reject(new TypeError('fetch failed', { cause })));
    });
    return responseOf(await work.waitFor(received));
  };

  async handle(sent: SentRequest): Promise<ReceivedResponse> {
    const certificate = this.#signer.certificateAt(sent.url.href);
    if (certificate !== undefined) return await receivedOf(new Response(certificate));
    const headers = new Headers([...sent.headers]);
    const isAllowed = (await this.#authorize?.(headers)) ?? this.#authorize === undefined;
    if (!isAllowed) return errorOf(401, 'unauthorized', 'the credentials are not valid');
    const found = this.#read(sent, headers);
    if ('status' in found) return found;
    const { route, request } = found;
    const execute = (): Promise<ReceivedResponse> => this.#execute(route, request, sent);
    const { key, text } = request;
    if (key === undefined) return await this.#runOrDelay(sent, undefined, execute);

    const slow = this.#slow.get(key);
    if (slow?.hasBeenRepeated === true) await this.#time.work.waitFor(slow.finish());
    else if (slow !== undefined) slow.hasBeenRepeated = true;
    const fingerprint = `${sent.method} ${sent.url.href} ${text}`;
    const known = responseTo(this.#keys.acquire(key, fingerprint, this.#time.nowMs));
    if (known !== undefined) return known;
    return await this.#runOrDelay(sent, key, async () => {
      let response = errorOf(500, 'internal', 'the route has thrown an error');
      try {
        response = await execute();
        return response;
      } finally {
        this.#keys.finish(key, response);
      }
    });
  }

  /** Parses and routes a request. One that is rejected here leaves its idempotency key unused. */
  #read(
    sent: SentRequest,
    headers: Headers,
  ): ReceivedResponse | { readonly route: Route; readonly request: ProviderRequest } {
    const { method, url } = sent;
    const key = (method === 'GET' ? null : headers.get(this.#header)) ?? undefined;
    if (key === '' || (key?.length ?? 0) > KEY_CHARS_MAX) {
      return errorOf(400, 'invalid_key', `a key must have 1 to ${KEY_CHARS_MAX} characters`);
    }
    const path = (url.origin + url.pathname).slice(this.#prefix.length) || '/';
    const text = sent.body?.toString() ?? '';
    try {
      for (const route of this.#routes) {
        const params = parametersOf(route, method, path);
        if (params === undefined) continue;
        const query = Object.fromEntries(url.searchParams);
        const body = fieldsOf(text, sent);
        return { route, request: { params, query, headers, body, text, key } };
      }
    } catch (error) {
      return errorOf(400, 'invalid_request', messageOf(error));
    }
    return errorOf(404, 'no_such_route', `the provider has no route for ${method} ${path}`);
  }

  async #execute(
    { handle }: Route,
    request: ProviderRequest,
    sent: SentRequest,
  ): Promise<ReceivedResponse> {
    if (sent.fault === 'decline') return jsonResponse(this.declineStatus, this.#declineBody);
    const value = await handle(request);
    return value instanceof Response ? await receivedOf(value) : jsonResponse(200, value ?? {});
  }

  /**
   * Runs `work`. A slow call is delayed so that its first retry finds the idempotency key in use.
   * It finishes at the second retry, or after `delayMsMax`.
   */
  #runOrDelay(
    sent: SentRequest,
    key: string | undefined,
    work: () => Promise<ReceivedResponse>,
  ): Promise<ReceivedResponse> {
    if (sent.fault !== 'slow') return work();
    let resume = (): void => undefined;
    const waiting = new Promise<void>((resolve) => {
      resume = resolve;
    });
    const cancel = this.#time.after(this.delayMsMax, resume, true);
    const done = this.#time.work.waitFor(waiting).then(() => {
      cancel();
      if (key !== undefined) this.#slow.delete(key);
      return work();
    });
    const finishNow = (): Promise<unknown> => {
      resume();
      return Promise.allSettled([done]);
    };
    if (key !== undefined) this.#slow.set(key, { hasBeenRepeated: false, finish: finishNow });
    return done;
  }
}

function responseTo(state: KeyState): ReceivedResponse | undefined {
  switch (state.kind) {
    case 'new':
      return undefined;
    case 'in-use':
      return errorOf(409, 'key_in_use', 'a request with this key is still running');
    case 'reused':
      return errorOf(422, 'key_reused', 'this key was used for another request');
    case 'stored': {
      const { response } = state;
      return { ...response, headers: { ...response.headers, 'idempotent-replayed': 'true' } };
    }
  }
}

function check(options: ProviderOptions): void {
  checkOptions(options, OPTIONS);
  const { declineStatus = 402, declineBody, authorize } = options;
  const flag = FLAGS.find((name) => !['boolean', 'undefined'].includes(typeof options[name]));
  if (flag !== undefined) throw new TypeError(`${flag} must be true or false`);
  if (!['function', 'undefined'].includes(typeof authorize))
    throw new TypeError('authorize must be a function');
  if (declineBody !== undefined && Object(declineBody) !== declineBody)
    throw new TypeError('declineBody must be an object');
  const statuses = declineBody === undefined ? /^4\d\d$/ : /^(?:4\d\d|20[0-2])$/;
  if (typeof declineStatus !== 'number' || !statuses.test(String(declineStatus))) {
    throw new TypeError(
      `declineStatus must be from 400 to 499, or with a declineBody from 200 to 202, got ${declineStatus}`,
    );
  }
}
