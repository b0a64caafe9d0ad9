// Text from clients, made safe to store.

/// <reference lib="es2024.string" />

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

/** A surrogate without its partner has no UTF-8 form: nodes could store it differently. */
export function wellFormed(text: string): string {
  return text.toWellFormed();
}
