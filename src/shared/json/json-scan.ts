// Scans JSON text in one pass for its depth, value count and members, to enforce the limits that
// JSON.parse lacks. It does not validate syntax.

export interface JsonLimits {
  readonly depthMax: number;
  readonly valuesMax: number;
}

/** Texts up to this length cannot do harm, and are not scanned. Most bodies are shorter. */
const UNSCANNED_LENGTH_MAX = 1_024;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const COLON = 0x3a;

/** The index after the string whose opening quote is at `start`. */
function skipString(text: string, start: number): number {
  const quote = text.indexOf('"', start + 1);
  if (quote === -1) return text.length;
  if (text.charCodeAt(quote - 1) !== BACKSLASH) return quote + 1;
  let at = quote - 1;
  while (text.charCodeAt(at - 1) === BACKSLASH) at -= 1;
  while (at < text.length) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) return at + 1;
    at += unit === BACKSLASH ? 2 : 1;
  }
  return text.length;
}

/** Returns which limit the text exceeds, or undefined. */
export function scanJson(text: string, { depthMax, valuesMax }: JsonLimits): string | undefined {
  if (text.length <= UNSCANNED_LENGTH_MAX) return undefined;
  let depth = 0;
  let values = 1;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) {
      at = skipString(text, at) - 1;
    } else if (unit === COMMA || unit === 0x7b || unit === 0x5b) {
      values += 1;
      if (values > valuesMax) return `more than ${valuesMax} values`;
      if (unit === COMMA) continue;
      depth += 1;
      if (depth > depthMax) return `more than ${depthMax} levels`;
    } else if (unit === 0x7d || unit === 0x5d) {
      depth -= 1;
    }
  }
  return undefined;
}

/** A member of a JSON object, with its value unparsed. */
export interface JsonMember {
  readonly key: string;
  /** JSON text of the value, with the space around it. */
  readonly value: string;
}

/** The top-level members of valid JSON, in text order, duplicates included. */
export function topLevelMembers(text: string): readonly JsonMember[] {
  const members: JsonMember[] = [];
  let key = '';
  let depth = 0;
  // The index after the colon of a member of the outermost object. 0 while a key is expected.
  let valueStart = 0;
  const endMember = (end: number): void => {
    if (valueStart > 0) members.push({ key, value: text.slice(valueStart, end) });
    valueStart = 0;
  };
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) {
      const end = skipString(text, at);
      if (depth === 1 && valueStart === 0) key = JSON.parse(text.slice(at, end)) as string;
      at = end - 1;
    } else if (unit === 0x7b || unit === 0x5b) depth += 1;
    else if (unit === 0x7d || unit === 0x5d) {
      depth -= 1;
      if (depth === 0) endMember(at);
    } else if (depth === 1 && unit === COMMA) endMember(at);
    else if (depth === 1 && unit === COLON && valueStart === 0) valueStart = at + 1;
  }
  return members;
}

/** The JSON texts of the items of a valid array, with the space around them. */
export function topLevelItems(text: string): readonly string[] {
  const items: string[] = [];
  let depth = 0;
  let start = text.indexOf('[') + 1;
  for (let at = start; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    if (unit === QUOTE) at = skipString(text, at) - 1;
    else if (unit === 0x7b || unit === 0x5b) depth += 1;
    else if (depth > 0 && (unit === 0x7d || unit === 0x5d)) depth -= 1;
    else if (depth === 0 && (unit === COMMA || unit === 0x5d)) {
      items.push(text.slice(start, at));
      start = at + 1;
    }
  }
  return items[0]?.trim() === '' ? [] : items;
}
