// Derives a workflow's step names from arbitrary ids, which may be too long or have characters that
// a name cannot have. The names are stored, so their format must never change.

import { createHash } from 'node:crypto';
import { invalidOption } from '../../core/arguments.ts';

const PREFIX = /^[A-Za-z][\w.-]{0,39}$/;
/** Names are compared case-insensitively, so an id with a capital letter is hashed too. */
const PLAIN_ID = /^[a-z0-9_.-]{1,58}$/;
const READABLE_CHARS_MAX = 25;
const HASH_CHARS = 32;

/**
 * A step name for any id, such as an e-mail address. Different ids give different names, even if
 * they differ only in case. The number 7 and the text '7' are the same id.
 */
export function stepName(prefix: string, id: string | number | bigint): string {
  if (typeof prefix !== 'string' || !PREFIX.test(prefix))
    throw invalidOption('prefix', 'a letter, then at most 39 letters, digits and _ . -', prefix);
  if (typeof id !== 'string' && typeof id !== 'bigint' && !Number.isSafeInteger(id))
    throw invalidOption('id', 'a text or a whole number below 2⁵³', id);
  const text = String(id);
  if (PLAIN_ID.test(text)) return `${prefix}:${text}`;
  // Hashes UTF-16, because UTF-8 would give all lone surrogates the same bytes.
  const hash = createHash('sha256').update(text, 'utf16le').digest('hex').slice(0, HASH_CHARS);
  const readable = text.slice(0, READABLE_CHARS_MAX).replace(/[^\w.-]/g, '_');
  return `${prefix}:${readable}:${hash}`;
}
