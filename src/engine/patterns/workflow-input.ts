// Validates a workflow's input. `custom_data` is `{"name":…,"data":<base64 or null>}`: the
// callback's op and body (docs/internals/protocol.md §5.10).

import {
  error,
  isMetadataText,
  type OperationResult,
  samePayload,
  type TransactionDefinition,
  type TransactionInput,
  transportOf,
} from '../transaction/index.ts';

interface WorkflowStart {
  readonly name: string;
  /** Base64. */
  readonly data: string;
}

/** How a workflow's client is called back. */
export interface WorkflowCallback {
  readonly op: string;
  readonly payload: Uint8Array;
}

/** The op of the call if `custom_data` has no name. */
const DEFAULT_NAME = 'workflow';

/** The first thing wrong with a workflow as given, or undefined. */
export function validateWorkflow(input: TransactionInput): OperationResult | undefined {
  const start = parseWorkflowStart(input.customData ?? '');
  if (typeof start === 'string') return error(`custom_data: ${start}`);
  const { protocol = 'http', queryPrepared = '' } = input;
  const byGrpc = queryPrepared !== '' && transportOf(protocol, queryPrepared) === 'grpc';
  // Clients read the name only from the callback's metadata (docs/internals/protocol.md §12.33).
  return byGrpc && !isMetadataText(start.name)
    ? error('custom_data: name must be printable ASCII without blanks at its ends, for gRPC')
    : undefined;
}

/** Cached, because a definition never changes and its data may be long. */
const callbacks = new WeakMap<TransactionDefinition, WorkflowCallback>();

export function callbackOf(definition: TransactionDefinition): WorkflowCallback {
  const known = callbacks.get(definition);
  if (known !== undefined) return known;
  const start = parseWorkflowStart(definition.customData);
  if (typeof start === 'string') throw new Error(`created without validation: ${start}`);
  const callback = { op: start.name, payload: bytesOfBase64(start.data) };
  callbacks.set(definition, callback);
  return callback;
}

/** The body of the callback, or undefined if `customData` is invalid. */
export function workflowDataOf(customData: string): Uint8Array | undefined {
  const start = parseWorkflowStart(customData);
  return typeof start === 'string' ? undefined : bytesOfBase64(start.data);
}

/** Whether two `custom_data` texts have the same name and input, however formatted. */
export function startsSameWorkflow(incoming: string, stored: string): boolean {
  if (incoming === stored) return true;
  const [left, right] = [parseWorkflowStart(incoming), parseWorkflowStart(stored)];
  if (typeof left === 'string' || typeof right === 'string') return false;
  return (
    left.name === right.name && samePayload(bytesOfBase64(left.data), bytesOfBase64(right.data))
  );
}

/**
 * The callback's name and data, or what is wrong with the text. Keys match in any case, as in Go.
 */
function parseWorkflowStart(customData: string): WorkflowStart | string {
  if (customData.trim() === '') return { name: DEFAULT_NAME, data: '' };
  let parsed: unknown;
  try {
    parsed = JSON.parse(customData);
  } catch {
    return 'is not JSON';
  }
  if (parsed === null) return { name: DEFAULT_NAME, data: '' };
  if (typeof parsed !== 'object' || Array.isArray(parsed)) return 'is not a JSON object';
  let name = '';
  let data = '';
  for (const [key, value] of Object.entries(parsed as Record<string, unknown>)) {
    if (value === null) continue;
    if (key.toLowerCase() === 'name') {
      if (typeof value !== 'string') return 'name is not a string';
      name = value;
    } else if (key.toLowerCase() === 'data') {
      if (typeof value !== 'string' || !isBase64(value)) return 'data is not base64';
      data = value;
    }
  }
  return { name: name === '' ? DEFAULT_NAME : name, data };
}

// ------------------------------------------------------------------------------------------------
// One-pass base64 decoding that accepts what `atob` does (WHATWG forgiving-base64). Node's `atob`
// is slow: it searches a list for each character.

/** For each character code: its six bits, or a number that says what else it is. */
const CODES = new Int8Array(128).fill(-1);
const SPACE = 64;
const PADDING = 65;
for (const [bits, char] of [
  ...Array.from('ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'),
].entries()) {
  CODES[char.charCodeAt(0)] = bits;
}
for (const char of ' \t\n\f\r') CODES[char.charCodeAt(0)] = SPACE;
CODES['='.charCodeAt(0)] = PADDING;

export function isBase64(text: string): boolean {
  return digitCount(text) !== undefined;
}

/** @throws where `isBase64` does not hold. */
export function bytesOfBase64(text: string): Uint8Array {
  const count = digitCount(text);
  if (count === undefined) throw new Error('decoded without validation: not base64');
  const bytes = new Uint8Array(Math.floor((count * 3) / 4));
  let length = 0;
  let accumulator = 0;
  let bitCount = 0;
  for (let at = 0; length < bytes.length; at += 1) {
    const code = CODES[text.charCodeAt(at)] ?? SPACE;
    if (code >= SPACE) continue;
    accumulator = ((accumulator << 6) | code) & 0xffff;
    bitCount += 6;
    if (bitCount < 8) continue;
    bitCount -= 8;
    bytes[length] = accumulator >> bitCount;
    length += 1;
  }
  return bytes;
}

/** Characters that carry bits; undefined: it is not base64. */
function digitCount(text: string): number | undefined {
  let digits = 0;
  let padding = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = CODES[text.charCodeAt(at)] ?? -1;
    if (code === SPACE) continue;
    if (code === PADDING) padding += 1;
    else if (code === -1 || padding > 0) return undefined;
    else digits += 1;
  }
  const isPadded = padding === 0 || (padding <= 2 && (digits + padding) % 4 === 0);
  return isPadded && digits % 4 !== 1 ? digits : undefined;
}
