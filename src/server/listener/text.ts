// Text from clients, made safe to store.

import { isUtf8 } from 'node:buffer';
import { InvalidRequestError } from './errors.ts';

/** The text of a body; an absent one is empty. */
export function bodyText(body: Buffer | undefined): string {
  if (body === undefined) return '';
  const text = body.toString();
  // Whatever is not UTF-8 has become this character.
  if (text.includes('\ufffd') && !isUtf8(body)) {
    throw new InvalidRequestError('the body is not valid UTF-8');
  }
  return text;
}

// A surrogate without its partner has no UTF-8 form: nodes could store it differently.
const LONE_SURROGATE = /\p{Cs}/u;

export function wellFormed(text: string): string {
  // What has no bytes becomes U+FFFD on the way to them.
  return LONE_SURROGATE.test(text) ? Buffer.from(text).toString() : text;
}
