// Removes secrets from a service's response, before it is stored or logged. Pure.

import { markOf } from '../responses/redaction-mark.ts';

const REDACTED = '[redacted]';
/** Shorter texts occur in responses by chance, and replacing them would damage results. */
export const SECRET_LENGTH_MIN = 8;

/** One form in which a service may echo the secret of a header. */
export interface Echo {
  readonly encoding: string;
  readonly header: string;
}

/** The forms in which a service may echo the secret of this header, which has this whole value. */
export function echoesOf(header: string, secret: string, value: string): readonly Echo[] {
  const encodings = encodingsOf(/^basic /i.test(value) ? [secret, value] : [secret]);
  return encodings.map((encoding) => ({ encoding, header }));
}

/** One secret can contain another, so the longest must be replaced first. */
export function longestFirst(echoes: readonly Echo[]): readonly Echo[] {
  return echoes.toSorted((one, other) => other.encoding.length - one.encoding.length);
}

/** The forms in which a service may echo these secrets, the longest first. */
export function encodingsOf(secrets: readonly string[]): readonly string[] {
  const encodings = secrets
    .flatMap(partsOf)
    .filter((part) => part.length >= SECRET_LENGTH_MIN)
    .flatMap((part) => {
      const json = JSON.stringify(part).slice(1, -1);
      const inUrl = encodeURIComponent(part);
      // The JSON escapes of PHP, and of Gson and .NET.
      const escaped = [
        json.replaceAll('/', '\\/'),
        json.replaceAll('=', '\\u003d'),
        json.replaceAll('+', '\\u002B'),
      ];
      const base64 = Buffer.from(part).toString('base64').replace(/=+$/, '');
      return [part, json, ...escaped, inUrl, base64];
    });
  return [...new Set(encodings)].sort((one, other) => other.length - one.length);
}

/**
 * The secret, and the parts of it that a service may echo: a token without its auth scheme (such as
 * `Bearer`), and decoded Basic credentials.
 */
function partsOf(secret: string): readonly string[] {
  const [, basic] = /^basic +(\S+)$/i.exec(secret) ?? [];
  const [user = '', ...rest] = Buffer.from(basic ?? '', 'base64')
    .toString()
    .split(':');
  const password = rest.join(':');
  // If there is a password, the user is only an account name, which results may need.
  return [secret, ...secret.split(/\s+/), password.length < SECRET_LENGTH_MIN ? user : password];
}

/**
 * Replaces the secrets in `text`. `echoes` comes from `longestFirst`. A long response is truncated,
 * so a partial secret at its end is replaced too. In a result, whose values may be used, the mark
 * names the header.
 */
export function redacted(text: string, echoes: readonly Echo[], isResult = false): string {
  if (text.length < SECRET_LENGTH_MIN) return text;
  let result = text;
  const markFor = (header: string): string => (isResult ? markOf(header) : REDACTED);
  for (const { encoding, header } of echoes) result = result.replaceAll(encoding, markFor(header));
  for (const { encoding, header } of echoes) {
    const start = encoding.slice(0, SECRET_LENGTH_MIN);
    let at = result.indexOf(start, result.length - encoding.length);
    while (at !== -1 && !encoding.startsWith(result.slice(at))) at = result.indexOf(start, at + 1);
    if (at !== -1) result = result.slice(0, at) + markFor(header);
  }
  return result;
}
