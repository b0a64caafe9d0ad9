// Type checks for built-in types that work across realms. Jest runs a test in a vm context with its
// own classes, so there `instanceof Error` is false for every error that Node creates.

import { types } from 'node:util';

export const { isDate, isUint8Array } = types;

export function isError(value: unknown): value is Error {
  // A DOMException, or an error of an old library, only inherits from Error.
  return types.isNativeError(value) || value instanceof Error;
}

export function isAggregateError(value: unknown): value is AggregateError {
  if (value instanceof AggregateError) return true;
  return (
    isError(value) && value.name === 'AggregateError' && Array.isArray(Reflect.get(value, 'errors'))
  );
}

export function isPromise(value: unknown): value is Promise<unknown> {
  // The application may have replaced the global class with a library's.
  return types.isPromise(value) || value instanceof Promise;
}

export type JsonObject = Readonly<Record<string, unknown>>;

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
