// Calls branches by JSON-RPC. It shares the HTTP caller's connections and its rate and concurrency
// limits, because a target (docs/reference/glossary.md) is one service, whatever the protocol.

import { isObject, jsonOrUndefined } from '../../../base/parse.ts';
import type { Random } from '../../../base/ports.ts';
import type {
  BranchCall,
  MayWrite,
  ParticipantCaller,
  TargetStatus,
} from '../../../engine/targets/index.ts';
import type { Done } from '../report-once.ts';
import type { HttpCaller } from './caller.ts';
import { classifyHttpResponse, type HttpCallFormat, type OutcomeKind } from './form.ts';
import { jsonRpcParams } from './json-rpc-params.ts';
import type { ResponseBody } from './response-text.ts';

// The ids are like dtm's: 22 digits and letters that are not easily confused.
const ID_ALPHABET = '23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';
const ID_LENGTH = 22;

export class JsonRpcCaller implements ParticipantCaller {
  readonly #http: HttpCaller;
  readonly #format: HttpCallFormat;

  constructor(http: HttpCaller, random: Random) {
    this.#http = http;
    this.#format = jsonRpcFormat(() => newId(random));
  }

  call(call: BranchCall, mayWrite: MayWrite, done: Done): void {
    this.#http.callAs(this.#format, call, mayWrite, done);
  }

  /** The HTTP caller reports the shared targets. */
  targets(): readonly TargetStatus[] {
    return [];
  }

  /** The connections are closed by the HTTP caller. */
  async close(): Promise<void> {
    await Promise.resolve();
  }
}

function newId(random: Random): string {
  let id = '';
  for (let digit = 0; digit < ID_LENGTH; digit += 1) {
    id += ID_ALPHABET.charAt(Math.floor(random.next() * ID_ALPHABET.length));
  }
  return id;
}

// ------------------------------------------------------------------------------------------------
// A JSON-RPC call is a POST to the unchanged URL, whose parameter `method` names the method
// (docs/internals/protocol.md §4.3, §4.4). Unlike in dtm, the codes for failure and ongoing are recognised
// (§12.3), and the payload need not be an object (§12.4).

const FAILURE_CODE = -32901;
const ONGOING_CODE = -32902;
const NOT_JSON = 'the payload of a JSON-RPC call is not JSON';
/**
 * A longer body is sent as several buffers, so that calls with the same payload share its bytes.
 */
const SINGLE_BUFFER_BYTES_MAX = 16 * 1024;

/** `newId` makes the id of each request. */
export function jsonRpcFormat(newId: () => string): HttpCallFormat {
  return {
    request(call, { url }) {
      const params = jsonRpcParams(call);
      if (params === undefined) {
        return NOT_JSON;
      }
      const method = JSON.stringify(url.searchParams.get('method') ?? '');
      const id = JSON.stringify(newId());
      const [payload, ids] = params;
      const parts = [
        Buffer.from(`{"id":${id},"jsonrpc":"2.0","method":${method},"params":`),
        payload,
        Buffer.from(`${ids}}`),
      ];
      return {
        path: url.pathname + url.search,
        method: 'POST',
        body: payload.length <= SINGLE_BUFFER_BYTES_MAX ? Buffer.concat(parts) : parts,
      };
    },
    read: classifyJsonRpcResponse,
    needsWholeBody: true,
  };
}

/** Classifies the response like any other. A success may still have an error in its body. */
export function classifyJsonRpcResponse(
  status: number,
  responseBody: ResponseBody,
  trustAnyPage = false,
): OutcomeKind {
  const kind = classifyHttpResponse(status, responseBody, trustAnyPage);
  if (kind !== 'success') {
    return kind;
  }
  const response = jsonOrUndefined(responseBody.toString());
  if (!isObject(response)) {
    return 'unknown';
  }
  const error = response['error'];
  if (error === undefined || error === null) {
    return 'success';
  }
  switch (isObject(error) ? error['code'] : undefined) {
    case FAILURE_CODE:
      return 'failure';
    case ONGOING_CODE:
      return 'ongoing';
    default:
      return 'unknown';
  }
}
