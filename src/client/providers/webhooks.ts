// Forwards a provider's webhook to the cluster: verifies its signature, and reports what its events say
// of their payments. The secret and the body stay in the application.

import { jsonValuesAt } from '../../shared/json/json-pointer.ts';
import { isReadableJson } from '../../shared/responses/body-rules.ts';
import type { Context } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { HttpCoordinator } from '../coordinator/http-coordinator.ts';
import { checkFields, invalidOption } from '../core/arguments.ts';
import { SignatureError, UnavailableError, UsageError } from '../core/errors.ts';
import { isUint8Array } from '../core/realms.ts';
import type { WebhookRules } from './webhook-rules.ts';
import { certificateUrlOf, checkSignature, type Delivery, textsAt } from './webhook-signature.ts';

/** A preset, or your own rules for another provider. */
export interface WebhookSource {
  readonly webhooks: WebhookRules;
  readonly url?: string;
}

/** A `Request`, or the headers and the unparsed body that another framework gives you. */
export type Webhook =
  | Request
  | {
      readonly headers: Headers | Readonly<Record<string, string | readonly string[] | undefined>>;
      readonly body: string | Uint8Array;
    };

export interface WebhookOptions extends CallOptions {
  /** The endpoint's signing secret, or several during a rotation. For PayPal it is the webhook's id. */
  readonly secret: string | readonly string[];
  /** The URL that you have registered with the provider. Square signs it. */
  readonly url?: string;
}

interface PaymentEvent {
  readonly id: string;
  readonly result: string;
  readonly type: string;
}

const BODY_BYTES_MAX = 1024 * 1024;
const CERTIFICATE_BYTES_MAX = 64 * 1024;
const CERTIFICATES_MAX = 8;
/**
 * These two limits are the cluster's. No step can have a payment whose id does not match `NAME`.
 */
const EVENTS_PER_REQUEST = 32;
const NAME = /^\w[\w.:=+@-]{0,127}$/;

export class WebhookForwarder {
  readonly #context: Context;
  readonly #certificates = new Map<string, string>();

  constructor(context: Context) {
    this.#context = context;
  }

  async forward(source: WebhookSource, webhook: Webhook, options: WebhookOptions): Promise<void> {
    const { coordinator } = this.#context;
    if (!(coordinator instanceof HttpCoordinator))
      throw new UsageError('forwardWebhook needs an HTTP client, and this one uses gRPC');
    checkFields(options, 'the options of forwardWebhook', {
      secret: true,
      url: true,
      signal: true,
    });
    const [rules, secrets] = [rulesOf(source), secretsOf(options.secret)];
    const delivery = { ...(await contentOf(webhook)), url: options.url };
    const items = itemsOf(rules, delivery.body);
    const { certificate } = rules.signature;
    const pem =
      certificate &&
      (await this.#certificateAt(certificateUrlOf(certificate, delivery, source.url)));
    for (const event of items)
      checkSignature(rules.signature, { ...delivery, event }, secrets, pem);
    const events = items.flatMap((item) => eventsOf(rules, item));
    for (let at = 0; at < events.length; at += EVENTS_PER_REQUEST) {
      const body = { provider: rules.name, events: events.slice(at, at + EVENTS_PER_REQUEST) };
      await coordinator.send('reportPayments', body, { signal: options.signal });
    }
  }

  async #certificateAt(url: string): Promise<string> {
    const known = this.#certificates.get(url);
    if (known !== undefined) return known;
    const { caller } = this.#context;
    const signal = AbortSignal.timeout(caller.timeoutMs);
    const { status, bytes } = await caller.send({
      method: 'GET',
      url,
      signal,
      rawBytesMax: CERTIFICATE_BYTES_MAX,
    });
    const pem = Buffer.from(bytes).toString();
    // A gateway's page must not stay in the cache.
    if (status !== 200 || !pem.includes('-----END '))
      throw new UnavailableError(
        `the provider's certificate cannot be fetched: the response with status ${status} has none`,
        'none',
      );
    if (this.#certificates.size >= CERTIFICATES_MAX) this.#certificates.clear();
    this.#certificates.set(url, pem);
    return pem;
  }
}

function rulesOf(source: WebhookSource): WebhookRules {
  const { webhooks } = Object(source) as { readonly webhooks?: Partial<WebhookRules> };
  if (Array.isArray(webhooks?.events) && typeof webhooks.signature?.signed === 'string')
    return source.webhooks;
  throw invalidOption(
    'the provider',
    'a preset such as stripe, or { webhooks } with its rules',
    source,
  );
}

/** The error does not quote the value, which may be a secret. */
function secretsOf(secret: unknown): readonly string[] {
  const secrets: readonly unknown[] = Array.isArray(secret) ? secret : [secret];
  const isSecret = (one: unknown): one is string => typeof one === 'string' && one.trim() !== '';
  if (secrets.length > 0 && secrets.every(isSecret)) return secrets.map((one) => one.trim());
  throw new UsageError("secret must be the webhooks' signing secret, or a list of such");
}

async function contentOf(webhook: Webhook): Promise<Omit<Delivery, 'url'>> {
  const given = webhook.headers;
  const pairs = Symbol.iterator in given ? [...given] : Object.entries(given);
  const headers = new Headers(
    pairs.flatMap(([name, value]) =>
      value === undefined || name.startsWith(':')
        ? []
        : [[name, String(value)] as [string, string]],
    ),
  );
  const body: unknown = 'arrayBuffer' in webhook ? await bytesOf(webhook) : webhook.body;
  if (typeof body !== 'string' && !isUint8Array(body))
    throw new UsageError(
      "the webhook's body must be its text or its bytes. A parsed body has lost what was signed",
    );
  return { headers, body: Buffer.from(body) };
}

/** Stops reading beyond the limit, because anybody can send a request. */
async function bytesOf({ body }: Request): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > BODY_BYTES_MAX) break;
  }
  return Buffer.concat(chunks);
}

/** The JSON of each event. A body without events proves nothing, because the events hold the signatures. */
function itemsOf({ items = '' }: WebhookRules, body: Buffer): readonly string[] {
  const text = body.toString();
  const found =
    body.length <= BODY_BYTES_MAX && isReadableJson(text, BODY_BYTES_MAX)
      ? jsonValuesAt(text, items)
      : [];
  if (found.length > 0 && found.every((item) => item !== undefined)) return found;
  throw new SignatureError("the body is not the JSON of this provider's webhooks, of up to 1 MiB");
}

function eventsOf({ type: typePath, events }: WebhookRules, item: string): readonly PaymentEvent[] {
  const [type = ''] = textsAt(item, typePath);
  const matching = events.filter(
    ({ types, when = {} }) =>
      types.includes(type) &&
      Object.entries(when).every(([path, values]) =>
        textsAt(item, path).some((text) => values.includes(text)),
      ),
  );
  return matching.flatMap(({ id: path, result }) =>
    textsAt(item, path)
      .map((id) => id.replace(/^https?:.*\//, ''))
      .filter((id) => NAME.test(id))
      .map((id) => ({ id, result, type })),
  );
}
