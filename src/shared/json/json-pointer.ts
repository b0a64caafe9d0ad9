// Finds a value in JSON text by a JSON Pointer (RFC 6901). The value stays text, so a number keeps
// all its digits.

import { topLevelItems, topLevelMembers } from './json-scan.ts';

export function isJsonPointer(text: string): boolean {
  return text === '' || (text.startsWith('/') && !/~(?![01])/.test(text));
}

/** `json` must be valid. Of duplicate keys the last counts, as for JSON.parse. */
export function jsonValueAt(json: string, pointer: string): string | undefined {
  let value: string | undefined = json.trim();
  for (const token of pointer.split('/').slice(1)) {
    value = childOf(value, token.replaceAll('~1', '/').replaceAll('~0', '~'))?.trim();
    if (value === undefined) return undefined;
  }
  return value;
}

function childOf(json: string, token: string): string | undefined {
  if (json.startsWith('{'))
    return topLevelMembers(json).findLast(({ key }) => key === token)?.value;
  const isIndex = json.startsWith('[') && /^(?:0|[1-9]\d*)$/.test(token);
  return isIndex ? topLevelItems(json)[Number(token)] : undefined;
}
