// Text from clients, made safe to store.

/// <reference lib="es2024.string" />

import { isUtf8 } from 'node:buffer';
import { InvalidRequestError } from './errors.ts';

/** The text of a body; an absent one is empty. */
export function bodyText(body: Buffer | undefined): string {
  if (body === undefined) return '';
  const text = body.toString();
  // Decoding turns invalid bytes into U+FFFD, so the full check is needed only if that appears.
  if (text.includes('\ufffd') && !isUtf8(body)) {
    throw new InvalidRequestError('the body is not valid UTF-8');
  }
  return text;
}

/** Replaces lone surrogates, which have no UTF-8 form, so that all nodes store the same bytes. */
export function wellFormed(text: string): string {
  return text.toWellFormed();
}
