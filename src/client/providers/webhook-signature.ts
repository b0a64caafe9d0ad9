// Verifies the signature of a provider's webhook. A replay changes nothing in the cluster, so the
// webhook's age is not checked, and an application may queue its webhooks.

import { createHmac, createPublicKey, timingSafeEqual, verify } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { jsonValuesAt } from '../../shared/json/json-pointer.ts';
import { SignatureError, UsageError } from '../core/errors.ts';
import type { SignatureRules } from './webhook-rules.ts';

export interface Delivery {
  readonly headers: Headers;
  readonly body: Buffer;
  readonly url: string | undefined;
}

/** The texts of the strings and numbers at a place in valid JSON. */
export function textsAt(json: string, pointer: string): readonly string[] {
  return jsonValuesAt(json, pointer).flatMap((text = 'null') => {
    if (text.startsWith('"')) return JSON.parse(text) as string;
    return /^[[{n]/.test(text) ? [] : text;
  });
}

/** The URL of the signer's certificate. `ownUrl` is the preset's base URL. @throws SignatureError */
export function certificateUrlOf(
  { header, origins, path }: NonNullable<SignatureRules['certificate']>,
  { headers }: Delivery,
  ownUrl: string | undefined,
): string {
  const url = headers.get(header) ?? '';
  const bases = ownUrl === undefined ? origins : [...origins, ownUrl];
  if (
    bases.some(
      (base) =>
        url.startsWith(base + path) && /^[\w-]{1,128}$/.test(url.slice((base + path).length)),
    )
  )
    return url;
  throw new SignatureError(`the header ${header} names no certificate of the provider`);
}

/** `event` is JSON, and `certificate` is PEM. @throws SignatureError, UsageError */
export function checkSignature(
  rules: SignatureRules,
  delivery: Delivery & { readonly event: string },
  secrets: readonly string[],
  certificate: string | undefined,
): void {
  const { header, path = '', prefix, encoding } = rules;
  const [given = ''] =
    header === undefined ? textsAt(delivery.event, path) : [delivery.headers.get(header) ?? ''];
  const candidates = (prefix === undefined ? [given] : itemsOf(given, prefix)).filter(Boolean);
  if (candidates.length === 0)
    throw new SignatureError(`the webhook has no signature in ${header ?? path}`);
  const isValid = secrets.some((secret) => {
    const signed = signedBytes(rules, delivery, secret, given);
    if (certificate !== undefined)
      return verify('sha256', signed, createPublicKey(certificate), Buffer.from(given, encoding));
    const expected = hmacOf(rules, secret, signed);
    return candidates.some((text) => {
      const bytes = Buffer.from(text, encoding);
      return bytes.length === expected.length && timingSafeEqual(bytes, expected);
    });
  });
  if (!isValid)
    throw new SignatureError(
      "the webhook's signature does not match. Check the secret, and pass the body exactly as it has arrived",
    );
}

function itemsOf(header: string, prefix: string): readonly string[] {
  const separator = prefix.includes(',') ? ' ' : ',';
  return header
    .split(separator)
    .flatMap((item) => (item.trim().startsWith(prefix) ? item.trim().slice(prefix.length) : []));
}

export function hmacOf({ keyEncoding }: SignatureRules, secret: string, signed: Buffer): Buffer {
  // Node decodes a text that is not hex to an empty key, with which anybody could sign.
  const key = Buffer.from(secret, keyEncoding);
  const isWhole =
    keyEncoding === undefined || key.toString(keyEncoding).toLowerCase() === secret.toLowerCase();
  if (isWhole) return createHmac('sha256', key).update(signed).digest();
  throw new UsageError(
    `the secret of these webhooks must be ${keyEncoding}, as the provider shows it`,
  );
}

export function signedBytes(
  { signed }: SignatureRules,
  { headers, body, url, event }: Delivery & { readonly event: string },
  secret: string,
  signatureHeader: string,
): Buffer {
  const partOf = (name: string): string | Buffer => {
    if (name.startsWith('/')) return textsAt(event, name)[0] ?? '';
    if (name.startsWith('header:')) return headers.get(name.slice('header:'.length)) ?? '';
    if (name === 'crc32') return String(crc32(body));
    const value = new Map<string, string | Buffer | undefined>([
      ['body', body],
      ['secret', secret],
      ['url', url],
      ['t', itemsOf(signatureHeader, 't=')[0] ?? ''],
    ]).get(name);
    if (value !== undefined) return value;
    throw new UsageError(
      name === 'url'
        ? 'this provider signs the URL that you have registered for its webhooks, so give that as the option url'
        : `signature.signed has the unknown placeholder {${name}}`,
    );
  };
  return Buffer.concat(
    signed.split(/\{([^{}]+)\}/).map((part, at) => Buffer.from(at % 2 === 0 ? part : partOf(part))),
  );
}
