// The two forms of a branch's URL (docs/internals/protocol.md §4.1).

import { UsageError } from '../core/errors.ts';

/** Splits `host:port/package.Service/Method` at its first slash. */
export function splitGrpcUrl(url: string): { readonly target: string; readonly method: string } {
  const slash = url.indexOf('/');
  if (slash <= 0 || url.includes('://')) {
    throw new UsageError(`"${url}" is neither an HTTP URL nor host:port/package.Service/Method`);
  }
  return { target: url.slice(0, slash), method: url.slice(slash) };
}

export function isHttpUrl(url: string): boolean {
  return url.startsWith('http://') || url.startsWith('https://');
}
