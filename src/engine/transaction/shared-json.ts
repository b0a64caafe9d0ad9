// JSON texts that many transactions have in common, such as the rules of a payment preset. They are
// most of such a transaction's bytes, so each is parsed and written once, and its object is shared.

/** A cache entry costs more than a short text, and a long one is rarely repeated. */
const CACHED_LENGTH = { min: 256, max: 16_384 };
const PARSED_MAX = 64;

const texts = new WeakMap<object, string>();
const parsed = new Map<string, object>();

/** The value must never change. */
export function sharedText(value: object): string {
  const known = texts.get(value);
  if (known !== undefined) return known;
  const text = JSON.stringify(value);
  if (text.length > CACHED_LENGTH.min) texts.set(value, text);
  return text;
}

/** The result must not be changed. */
export function parseShared(text: string): object {
  const isCached = text.length > CACHED_LENGTH.min && text.length <= CACHED_LENGTH.max;
  const known = isCached ? parsed.get(text) : undefined;
  if (known !== undefined) return known;
  const value = JSON.parse(text) as object;
  if (!isCached) return value;
  if (parsed.size >= PARSED_MAX) parsed.clear();
  parsed.set(text, value);
  return value;
}
