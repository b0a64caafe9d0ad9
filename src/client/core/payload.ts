// Encodes payloads: bytes unchanged, anything else as JSON.
//
// JSON.stringify silently turns a promise into {} and NaN into null, so a branch could get a
// transfer without an amount. Such payloads are rejected during serialization, in the same pass.
// Undefined fields are dropped, because optional fields are ordinary TypeScript.

import { messageOf, UsageError } from './errors.ts';
import { checkUnmasked } from './masked-secrets.ts';
import { isUint8Array, type JsonObject } from './realms.ts';
import { announceValue } from './value-channel.ts';

/** A branch's request body. Bytes are sent unchanged, anything else as JSON. */
export type Payload = unknown;

const PATH_CHARS_MAX = 200;
const PLAIN_KEY = /^[\p{L}_$][\p{L}\p{N}_$]*$/u;

/** Why JSON cannot represent the value, or undefined if it can. */
function whyNotJson(original: unknown, value: unknown): string | undefined {
  switch (typeof value) {
    case 'number':
      return Number.isFinite(value) ? undefined : String(value);
    case 'undefined':
    case 'function':
    case 'symbol':
    case 'bigint':
      return value === undefined ? 'undefined' : `a ${typeof value}`;
    case 'object':
      return value === null ? whyNull(original) : whyNotJsonObject(value);
    case 'string':
    case 'boolean':
      return undefined;
  }
}

/** An invalid Date serializes as null. */
function whyNull(original: unknown): string | undefined {
  return original === null ? undefined : `an invalid ${nameOf(original)}`;
}

function whyNotJsonObject(value: object): string | undefined {
  if ('then' in value && typeof value.then === 'function') {
    return 'a promise: an `await` is missing';
  }
  if (Array.isArray(value) || isPlain(value)) return undefined;
  if (ArrayBuffer.isView(value)) return `a ${nameOf(value)}: bytes can only be the whole payload`;
  // This rejects a Map or a Set. An instance of a class with fields is sent as these fields.
  return Object.keys(value).length === 0
    ? `a ${nameOf(value)}, which would be sent as {}`
    : undefined;
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function nameOf(value: unknown): string {
  const name: unknown = (value as { readonly constructor?: { readonly name?: unknown } })
    .constructor?.name;
  return typeof name === 'string' && name !== '' ? name : typeof value;
}

/** Parent links, so that a value's path is built only for an error. */
class PathTracker {
  readonly #found = new Map<object, { readonly holder: object; readonly key: string }>();

  add(value: unknown, holder: object, key: string): void {
    if (typeof value === 'object' && value !== null) this.#found.set(value, { holder, key });
  }

  /** Whether `holder` is an object with named fields, unlike an array or the root's wrapper. */
  isRecord(holder: object): boolean {
    return this.#found.has(holder) && !Array.isArray(holder);
  }

  path(root: string, holder: object, key: string): string {
    const parts: string[] = [];
    let place: { readonly holder: object; readonly key: string } | undefined = { holder, key };
    while (place !== undefined) {
      const next = this.#found.get(place.holder);
      // JSON.stringify wraps the root in `{ '': root }`, which is not part of the path.
      if (next !== undefined) parts.push(pathSegment(place.holder, place.key));
      place = next;
    }
    const path = `${root}${parts.toReversed().join('')}`;
    return path.length > PATH_CHARS_MAX ? `${path.slice(0, PATH_CHARS_MAX)}…` : path;
  }
}

function pathSegment(holder: object, key: string): string {
  if (Array.isArray(holder)) return `[${key}]`;
  return PLAIN_KEY.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

/** `what` names the value in errors. `inLists`: what `undefined` becomes as an item of a list. */
export function jsonText(
  payload: unknown,
  what = 'payload',
  inLists: 'error' | 'null' = 'error',
): string {
  const paths = new PathTracker();
  try {
    const text = JSON.stringify(
      payload,
      function check(this: JsonObject, key: string, value: unknown) {
        if (this[key] === undefined && paths.isRecord(this)) return undefined;
        if (this[key] === undefined && inLists === 'null' && Array.isArray(this)) return null;
        const why = whyNotJson(this[key], value);
        if (why !== undefined) {
          const message = `${paths.path(what, this, key)} is ${why}`;
          throw new UsageError(
            `${message}. A ${what} is sent as JSON, which cannot represent this`,
          );
        }
        paths.add(value, this, key);
        return value;
      },
    );
    announceValue({ kind: 'serialized', what, value: payload });
    return text;
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(`a ${what} cannot be sent as JSON: ${messageOf(error)}`, error);
  }
}

/**
 * A missing payload is sent as `null`, as by dtm's Go client, so that branches are always POSTed.
 */
export function payloadBytes(original: { readonly payload?: Payload }): Uint8Array {
  const payload = 'payload' in original ? original.payload : null;
  if (isUint8Array(payload)) return payload;
  return new TextEncoder().encode(checkUnmasked(payload, jsonText(payload), 'the payload'));
}

/** As `payloadBytes`, for a step that may be on record with a masked secret, and must go on. */
export function replayedPayloadBytes(payload: Payload): Uint8Array {
  return isUint8Array(payload) ? payload : new TextEncoder().encode(jsonText(payload));
}

/** HTTP carries payloads as JSON strings, so they must be valid UTF-8. */
export function payloadText(payload: Uint8Array, what: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(payload);
  } catch (error) {
    throw new UsageError(`${what} is not UTF-8: over HTTP only text can be sent; use gRPC`, error);
  }
}

/** The same JSON, with everything but printable ASCII escaped. */
export function asciiJson(json: string): string {
  return json.replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Global, because a program may have two copies of the SDK. It survives a spread, but not JSON. */
const DIFFERENCES = Symbol.for('assent.fingerprintedFields');

/**
 * Returns `sent`, which a step's fingerprint takes for `fingerprinted`, so that a preset can correct
 * its request while older workers replay the step. Later changes to `sent` still count.
 */
export function fingerprintedAs(sent: JsonObject, fingerprinted: JsonObject): JsonObject {
  const differences = Object.keys({ ...sent, ...fingerprinted })
    .filter((name) => sent[name] !== fingerprinted[name])
    .map((name): [string, unknown] => [name, fingerprinted[name]]);
  return { ...sent, [DIFFERENCES]: Object.fromEntries(differences) };
}

/** Undefined: the payload is fingerprinted as it is sent. */
export function fingerprintedPayload(payload: unknown): JsonObject | undefined {
  if (typeof payload !== 'object' || payload === null || !(DIFFERENCES in payload))
    return undefined;
  return { ...payload, ...(payload[DIFFERENCES] as JsonObject) };
}
