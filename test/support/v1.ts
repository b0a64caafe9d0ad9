// Calls endpoints of /v1, and checks every answer against the contract.

import assert from 'node:assert/strict';
import {
  ENDPOINTS,
  type EndpointName,
  type InputOf,
  type ResponseOf,
} from '../../src/contract/index.ts';

/** Rejects with an error that has the fields of the answer and its `status`, if this is not 200. */
export type V1 = <N extends EndpointName>(
  name: N,
  input?: InputOf<N>,
  headers?: Readonly<Record<string, string>>,
) => Promise<ResponseOf<N>>;

/** `base`: such as `http://127.0.0.1:36789`. */
export function v1At(base: string): V1 {
  return async (name, input, headers = {}) => {
    const [method = '', pattern = ''] = name.split(' ');
    const fields = new Map<string, unknown>(Object.entries(input ?? {}));
    const path = pattern.replace(/\{(\w+)\}/, (_all, key: string) => {
      const value = encodeURIComponent(String(fields.get(key)));
      fields.delete(key);
      return value;
    });
    const url = new URL(path, base);
    const body = method === 'POST' ? JSON.stringify(Object.fromEntries(fields)) : null;
    for (const [key, value] of [...fields].filter(
      (pair) => body === null && pair[1] !== undefined,
    )) {
      url.searchParams.set(key, String(value));
    }
    const response = await fetch(url, {
      method,
      body,
      headers: { 'content-type': 'application/json', ...headers },
    });
    const answer: unknown = await response.json();
    if (response.status !== 200)
      throw Object.assign(new Error(name), answer, { status: response.status });
    // The schema leaves out what it does not know, so this also finds fields that the contract lacks.
    assert.deepEqual(answer, ENDPOINTS[name].response.parse(answer));
    return answer as never;
  };
}
