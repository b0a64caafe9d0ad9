// Routing for the test kit's fake provider (an external API, such as a payment provider's): finds a
// request's route, and reads its parameters and its body. Pure.

import { parse as parseForm } from 'qs';
import type { SentRequest } from '../messages.ts';
import type { ProviderOptions, ProviderRequest, ProviderRoute } from '../types.ts';

export interface Route {
  readonly method: string;
  readonly segments: readonly string[];
  readonly handle: ProviderRoute;
}

const ROUTE = /^([A-Z]+) (\/[^\s?]*)$/;
const PARAMETER = /^\{(\w+)\}$/;
/** By default, qs drops what exceeds a limit, and fields with names such as `constructor`. */
const FORM_OPTIONS = {
  depth: 32,
  arrayLimit: 10_000,
  parameterLimit: 10_000,
  strictDepth: true,
  throwOnLimitExceeded: true,
  allowPrototypes: true,
};

/** @throws TypeError */
export function routesOf(input: ProviderOptions['routes']): readonly Route[] {
  const entries = Object.entries((input as typeof input | undefined) ?? {});
  if (entries.length === 0) throw new TypeError("a provider needs routes, such as 'POST /charges'");
  return entries.map(([name, handle]) => {
    const [, method, path] = ROUTE.exec(name) ?? [];
    if (method === undefined || path === undefined) {
      throw new TypeError(`a route must be like 'POST /charges/{id}/refund', got '${name}'`);
    }
    if (typeof handle !== 'function') throw new TypeError(`the route '${name}' must be a function`);
    return { method, segments: path.split('/'), handle };
  });
}

/** Returns undefined if the path does not match this route. @throws URIError */
export function parametersOf(
  route: Route,
  method: string,
  path: string,
): ProviderRequest['params'] | undefined {
  const input = path.split('/');
  if (method !== route.method || input.length !== route.segments.length) return undefined;
  const params: Record<string, string> = {};
  for (const [at, segment] of route.segments.entries()) {
    const [, name] = PARAMETER.exec(segment) ?? [];
    const value = input[at] ?? '';
    if (name === undefined ? value !== segment : value === '') return undefined;
    if (name !== undefined) params[name] = decodeURIComponent(value);
  }
  return params;
}

/** @throws SyntaxError, RangeError */
export function fieldsOf(text: string, { headers }: SentRequest): ProviderRequest['body'] {
  if (text === '') return {};
  const type = new Headers([...headers]).get('content-type') ?? '';
  if (/^application\/x-www-form-urlencoded\b/i.test(type)) return parseForm(text, FORM_OPTIONS);
  const value: unknown = /\bjson\b/i.test(type) ? JSON.parse(text) : undefined;
  return typeof value === 'object' && value !== null ? (value as ProviderRequest['body']) : {};
}
