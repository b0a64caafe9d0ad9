// Signs webhooks as a provider does, by the same rules with which the client verifies them.

import { generateKeyPairSync, type KeyObject, randomUUID, sign } from 'node:crypto';
import type { SignatureRules, WebhookRules } from '../../client/providers/webhook-rules.ts';
import { hmacOf, signedBytes } from '../../client/providers/webhook-signature.ts';

export interface SigningOptions {
  readonly secret: string;
  /** Where the application takes its webhooks. */
  readonly url?: string;
}

const CERTIFICATE_NAME = 'test-kit';

export class WebhookSigner {
  readonly #baseUrl: string;
  readonly #certificateUrls = new Set<string>();
  #keys: { publicKey: KeyObject; privateKey: KeyObject } | undefined;

  constructor(baseUrl: string) {
    this.#baseUrl = baseUrl;
  }

  /** The public key as PEM, if a webhook has named this URL. */
  certificateAt(url: string): string | undefined {
    const key = this.#certificateUrls.has(url) ? this.#keys?.publicKey : undefined;
    return key?.export({ type: 'spki', format: 'pem' }).toString();
  }

  request(
    { items = '', signature: rules }: WebhookRules,
    content: object,
    options: SigningOptions,
    nowMs: number,
  ): Request {
    const { secret, url = 'https://application.test/webhooks' } = options;
    const { header, path = '', prefix, signed } = rules;
    const headers = new Headers({ 'content-type': 'application/json' });
    for (const [, name = ''] of signed.matchAll(/\{header:([^{}]+)\}/g))
      headers.set(name, randomUUID());
    const time = signed.includes('{t}') ? `t=${Math.floor(nowMs / 1_000)},` : '';
    // Each event gets a signature of its own, so the events must share no objects.
    const copy = JSON.parse(JSON.stringify(content)) as object;
    const signatureOf = (event: unknown): string => {
      const delivery = {
        headers,
        body: Buffer.from(JSON.stringify(copy)),
        url,
        event: JSON.stringify(event),
      };
      return this.#sign(rules, secret, signedBytes(rules, delivery, secret, time), headers);
    };
    if (header === undefined)
      for (const event of objectsAt(copy, items)) put(event, path, signatureOf(event));
    else headers.set(header, time + (prefix ?? '') + signatureOf(copy));
    return new Request(url, { method: 'POST', headers, body: JSON.stringify(copy) });
  }

  #sign(rules: SignatureRules, secret: string, bytes: Buffer, headers: Headers): string {
    const { certificate, encoding } = rules;
    if (certificate === undefined) return hmacOf(rules, secret, bytes).toString(encoding);
    const url = this.#baseUrl + certificate.path + CERTIFICATE_NAME;
    this.#certificateUrls.add(url);
    headers.set(certificate.header, url);
    this.#keys ??= generateKeyPairSync('rsa', { modulusLength: 2048 });
    return sign('sha256', bytes, this.#keys.privateKey).toString(encoding);
  }
}

type Members = Record<string, unknown>;

function objectsAt(content: object, pointer: string): readonly Members[] {
  let found: readonly unknown[] = [content];
  for (const token of pointer.split('/').slice(1))
    found = found.flatMap((one) =>
      token === '*' ? Object.values(Object(one) as Members) : [(Object(one) as Members)[token]],
    );
  if (found.length > 0 && found.every((one) => Object(one) === one))
    return found as readonly Members[];
  throw new TypeError(`the webhook needs its events at ${pointer}`);
}

function put(event: Members, pointer: string, value: string): void {
  const tokens = pointer.split('/').slice(1);
  let holder = event;
  for (const token of tokens.slice(0, -1)) {
    holder[token] ??= {};
    holder = holder[token] as Members;
  }
  holder[tokens.at(-1) ?? ''] = value;
}
