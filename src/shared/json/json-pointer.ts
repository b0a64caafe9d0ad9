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
    value = childOf(value, unescaped(token))?.trim();
    if (value === undefined) return undefined;
  }
  return value;
}

/** Like `jsonValueAt`, but the token `*` stands for every item of an array. */
export function jsonValuesAt(json: string, pointer: string): readonly (string | undefined)[] {
  const [head = '', tail] = splitAtWildcard(pointer);
  const items = tail === undefined ? undefined : jsonValueAt(json, head);
  if (tail === undefined || items?.startsWith('[') !== true) return [jsonValueAt(json, pointer)];
  return topLevelItems(items).flatMap((item) => jsonValuesAt(item, tail));
}

export function hasWildcard(pointer: string): boolean {
  return splitAtWildcard(pointer).length > 1;
}

function splitAtWildcard(pointer: string): readonly string[] {
  return /^(.*?)\/\*(\/.*|)$/s.exec(pointer)?.slice(1) ?? [pointer];
}

/** Replaces the values that `jsonValuesAt` finds by the JSON text `value`. */
export function withJsonValueAt(json: string, pointer: string, value: string): string {
  const [, token, rest = ''] = /^\/([^/]*)(.*)$/s.exec(pointer) ?? [];
  if (token === undefined) return value;
  const [text, name] = [json.trim(), unescaped(token)];
  const child = (old: string, isMatch: boolean): string =>
    isMatch ? withJsonValueAt(old, rest, value) : old;
  if (text.startsWith('['))
    return `[${topLevelItems(text)
      .map((item, at) => child(item, name === '*' || name === String(at)))
      .join()}]`;
  if (!text.startsWith('{')) return text;
  const members = topLevelMembers(text).map(
    ({ key, value: old }) => `${JSON.stringify(key)}:${child(old, key === name)}`,
  );
  return `{${members.join()}}`;
}

function unescaped(token: string): string {
  return token.replaceAll('~1', '/').replaceAll('~0', '~');
}

function childOf(json: string, token: string): string | undefined {
  if (json.startsWith('{'))
    return topLevelMembers(json).findLast(({ key }) => key === token)?.value;
  const isIndex = json.startsWith('[') && /^(?:0|[1-9]\d*)$/.test(token);
  return isIndex ? topLevelItems(json)[Number(token)] : undefined;
}
