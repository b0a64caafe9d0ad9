// Which protocol calls a URL (docs/internals/protocol.md §4.1), and which URLs can never be called.

import { parseGrpcServiceUrl, parseServiceUrl } from './service-url.ts';
import type { Protocol } from './types.ts';

export function isHttpUrl(url: string): boolean {
  return url.startsWith('http://') || url.startsWith('https://');
}

/** Service discovery URLs of Spring Cloud, and of Dapr over HTTP. Only these need to be parsed. */
const HTTP_SERVICE = /^(?:(?:discovery|nacos|lb):\/\/\w[\w.-]*(?:[/?#]|$)|daprp?http:)/;

/** Whether the URL can be called by HTTP: at its own host, or at an instance of its service. */
export function isCallableByHttp(url: string): boolean {
  return isHttpUrl(url) || (HTTP_SERVICE.test(url) && parseServiceUrl(url)?.transport === 'http');
}

/** Whether the URL is called by HTTP whatever the protocol of its transaction. */
export function isOnlyHttp(url: string): boolean {
  return isHttpUrl(url) || (isCallableByHttp(url) && !parseGrpcServiceUrl(url)?.path);
}

/**
 * `discovery://a/b/c/d` and `nacos://a/b/c/d` name the service `a` over HTTP, and `b` over gRPC.
 * This rewrites a gRPC URL so that it is parsed correctly without its protocol.
 */
export function unambiguousUrl(protocol: Protocol, url: string): string {
  if (protocol === 'http' || !isCallableByHttp(url) || isOnlyHttp(url)) return url;
  return url.replace(/^discovery:\/\/[^/]+/, 'discovery://').replace(/^nacos:\/\/[^/]+/, '$&:8848');
}

/** `url` is not empty: the scheduler does not call branches without a URL. */
export function transportOf(protocol: Protocol, url: string): Protocol {
  if (protocol === 'http' || isOnlyHttp(url)) {
    return protocol === 'json-rpc' && url.includes('method') ? 'json-rpc' : 'http';
  }
  return 'grpc';
}

/** Why calls to the URL would fail forever (docs/internals/protocol.md §12.13), or undefined. */
export function urlProblem(protocol: Protocol, url: string): string | undefined {
  return url === '' || protocol !== 'http' || isCallableByHttp(url)
    ? undefined
    : `${url} is not called by HTTP, but the protocol of the transaction is http`;
}

const METADATA_KEY = /^[0-9a-z_.-]+$/i;

/** Why no gRPC call could be made with these branch headers. */
export function metadataProblem(
  headers: Readonly<Record<string, string>>,
  field = 'branch_headers',
): string | undefined {
  const invalid = Object.keys(headers).find((name) => !METADATA_KEY.test(name));
  return invalid === undefined
    ? undefined
    : `${field}: ${JSON.stringify(invalid.slice(0, 60))} is not a key of metadata, and a branch is called by gRPC`;
}

/** An empty payload is accepted: the JSON-RPC call then has only the coordinator's params. */
export function isJsonPayload(payload: Uint8Array): boolean {
  const text = new TextDecoder().decode(payload).trim();
  if (text === '') return true;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** gRPC may strip spaces at the ends of an ASCII-Value, which would change an id. */
const METADATA_TEXT = /^(?:[!-~](?:[ -~]*[!-~])?)?$/;

/** Whether the text arrives unchanged as gRPC metadata (docs/internals/protocol.md §12.33). */
export function isMetadataText(text: string): boolean {
  return METADATA_TEXT.test(text);
}

// The lookaheads keep a long run of backslashes from causing quadratic backtracking.
const UP_TO_USER_INFO = /^([a-z][\w+.-]*:[/\\]+)(?![/\\])[^/?#]*@/i;
const UP_TO_USER_INFO_OF_ANY_TARGET = /^([a-z][\w+.-]*:[/\\]+(?![/\\]))?[^/]*@/i;

/**
 * The URL without the user, the password, the query and the fragment, in which clients keep
 * secrets.
 */
export function redactedUrl(url: string): string {
  return url.replace(/[?#].*/s, '').replace(UP_TO_USER_INFO_OF_ANY_TARGET, '$1');
}

/** The URL with its query, but without the user and the password. */
export function withoutUserInfo(url: string): string {
  return url.replace(UP_TO_USER_INFO, '$1');
}
