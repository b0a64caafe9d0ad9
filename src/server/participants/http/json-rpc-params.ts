// A JSON-RPC call's params: the payload's members, then our four ids, which override them
// (docs/internals/protocol.md §4.3). The payload is scanned once, shared and never re-serialized: parsed
// numbers may lose digits, and deep nesting would overflow the stack.

import { isObject, jsonOrUndefined } from '../../../base/parse.ts';
import type { BranchCall } from '../../../engine/targets/index.ts';
import { topLevelMembers } from '../../../engine/transaction/index.ts';

const OUR_KEYS: ReadonlySet<string> = new Set(['gid', 'trans_type', 'branch_id', 'op']);
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const encoder = new TextEncoder();

/** The params object without its closing brace, or undefined if the payload is not JSON. */
type ParamsPrefix = Uint8Array | undefined;

const prefixCache = new WeakMap<Uint8Array, { readonly opening: ParamsPrefix }>();

/**
 * Returns the params as two parts to concatenate: the payload's members, and our ids. Undefined if
 * the payload is not JSON.
 */
export function jsonRpcParams(call: BranchCall): readonly [Uint8Array, string] | undefined {
  const { gid, type, branchId, op, payload } = call;
  const opening = paramsPrefixOf(payload);
  if (opening === undefined) return undefined;
  const ids = JSON.stringify({ gid, trans_type: type, branch_id: branchId, op }).slice(1);
  return [opening, opening.length > 1 ? `,${ids}` : ids];
}

function paramsPrefixOf(payload: Uint8Array): ParamsPrefix {
  const known = prefixCache.get(payload);
  if (known !== undefined) return known.opening;
  const opening = readParamsPrefix(payload);
  prefixCache.set(payload, { opening });
  return opening;
}

/** An empty or null payload, or one that is no object, has no members (docs/internals/protocol.md §12.4). */
function readParamsPrefix(payload: Uint8Array): ParamsPrefix {
  const text = new TextDecoder().decode(payload).trim();
  const value = text === '' ? null : jsonOrUndefined(text);
  if (value === undefined) return undefined;
  const keys = isObject(value) ? Object.keys(value) : [];
  const own = keys.filter((key) => !OUR_KEYS.has(key));
  if (own.length === 0) return Uint8Array.of(OPENING_BRACE);
  if (own.length === keys.length) {
    // In UTF-8 these bytes are never part of another character.
    return payload.subarray(payload.indexOf(OPENING_BRACE), payload.lastIndexOf(CLOSING_BRACE));
  }
  const members = topLevelMembers(text).filter(({ key }) => !OUR_KEYS.has(key));
  const texts = members.map(({ key, value: written }) => `${JSON.stringify(key)}:${written}`);
  return encoder.encode(`{${texts.join(',')}`);
}
