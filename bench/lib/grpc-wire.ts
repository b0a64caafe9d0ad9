// dtm's gRPC API for load, on node:http2: the gRPC library would cost the load twice as much CPU, on
// the cores that the system under test needs.
//
// A message is encoded once without its gid and sent behind it: in protobuf, the fields of two encoded
// messages one after the other are one message with all of them.

import { type ClientHttp2Session, connect, constants, type OutgoingHttpHeaders } from 'node:http2';
import { fileURLToPath } from 'node:url';
import { loadSync } from '@grpc/proto-loader';
import type { Body, BranchCall, Expected, Route, Send, Wire } from './wire.ts';

const PROTO = fileURLToPath(new URL('../../proto/dtmgimp.proto', import.meta.url));
const METHODS: Readonly<Record<Route, string>> = {
  prepare: 'Prepare',
  submit: 'Submit',
  registerBranch: 'RegisterBranch',
  prepareWorkflow: 'PrepareWorkflow',
};
const PREFIX_BYTES = 5;
const ABORTED = '10';
const UNAVAILABLE = '14';
/** Field 1, a string: the gid in both kinds of request. */
const GID_TAG = 0x0a;
/** A gid's length is one byte of its encoding below this. */
const GID_BYTES_MAX = 127;
const PAYLOAD = Buffer.from('{"amount":30,"account":"a1"}');
const HEADERS = {
  ':method': 'POST',
  'content-type': 'application/grpc',
  te: 'trailers',
};

interface Method {
  readonly path: string;
  readonly requestSerialize: (message: object) => Buffer;
}
const SERVICE = loadSync(PROTO, { keepCase: true })['dtmgimp.Dtm'] as unknown as Readonly<
  Record<string, Method>
>;

export class GrpcWire implements Wire {
  refusalCount = 0;
  readonly #origin: string;
  readonly #common: OutgoingHttpHeaders;
  readonly #sessions: ClientHttp2Session[];
  #turn = 0;

  /** A token is sent over TLS. */
  constructor(address: string, connections: number, token?: string) {
    this.#origin = `${token === undefined ? 'http' : 'https'}://${address}`;
    this.#common = token === undefined ? HEADERS : { ...HEADERS, authorization: `Bearer ${token}` };
    this.#sessions = Array.from({ length: connections }, () => this.#connect());
  }

  toServer(route: Route, body: Body, expected?: Expected): Send {
    const method = SERVICE[METHODS[route]];
    if (method === undefined) throw new Error(`${route} has no method`);
    const rest = method.requestSerialize(
      route === 'registerBranch' ? branchRequest(body) : transactionRequest(body),
    );
    const headers = { ':path': method.path, ...this.#common };
    return (gid) => this.#call(headers, framed(gid, rest), expected);
  }

  toBranch({ url, type, branchId, op }: BranchCall): Send {
    const headers = {
      ':path': url.slice(url.indexOf('/')),
      'dtm-trans_type': type,
      'dtm-branch_id': branchId,
      'dtm-op': op,
      ...this.#common,
    };
    const message = Buffer.concat([prefix(PAYLOAD.length), PAYLOAD]);
    return (gid) => this.#call({ 'dtm-gid': gid, ...headers }, message);
  }

  async close(): Promise<void> {
    for (const session of this.#sessions) session.destroy();
  }

  #connect(): ClientHttp2Session {
    // Its calls report an error.
    return connect(this.#origin, { maxSessionMemory: 1_024 }).on('error', () => undefined);
  }

  /** Calls beyond the server's limit of streams wait in the session, as in every gRPC library. */
  #call(headers: OutgoingHttpHeaders, message: Buffer, expected?: Expected): Promise<boolean> {
    this.#turn = (this.#turn + 1) % this.#sessions.length;
    const known = this.#sessions[this.#turn];
    const session =
      known === undefined || known.closed || known.destroyed ? this.#connect() : known;
    this.#sessions[this.#turn] = session;
    return new Promise((resolve) => {
      let answerBytes = 0;
      let status: unknown;
      const readStatus = (last: OutgoingHttpHeaders): void => {
        status = last['grpc-status'];
      };
      const stream = session.request(headers).on('response', readStatus).on('trailers', readStatus);
      stream.on('data', (bytes: Buffer) => {
        answerBytes += bytes.length;
      });
      stream.on('error', () => undefined);
      stream.on('close', () => {
        if (status === UNAVAILABLE) this.refusalCount += 1;
        // A server that renews its connections refuses the calls that cross its goodbye.
        if (stream.rstCode === constants.NGHTTP2_REFUSED_STREAM && session.closed)
          resolve(this.#call(headers, message, expected));
        else if (expected === 'failure') resolve(status === ABORTED);
        else resolve(status === '0' && answerBytes >= PREFIX_BYTES);
      });
      stream.end(message);
    });
  }
}

/** Not compressed, and how long the message is. */
function prefix(length: number): Buffer {
  const bytes = Buffer.alloc(PREFIX_BYTES);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}

function framed(gid: string, rest: Buffer): Buffer {
  if (gid.length > GID_BYTES_MAX) throw new Error(`gid ${gid} is too long for load`);
  const length = 2 + gid.length + rest.length;
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + length);
  bytes[0] = 0;
  bytes.writeUInt32BE(length, 1);
  bytes[PREFIX_BYTES] = GID_TAG;
  bytes[PREFIX_BYTES + 1] = gid.length;
  bytes.write(gid, PREFIX_BYTES + 2, 'latin1');
  rest.copy(bytes, PREFIX_BYTES + 2 + gid.length);
  return bytes;
}

function transactionRequest(body: Body): object {
  return {
    TransType: body.trans_type,
    TransOptions: { WaitResult: body['wait_result'] },
    CustomedData: body['custom_data'],
    BinPayloads: ((body['payloads'] ?? []) as readonly string[]).map((text) => Buffer.from(text)),
    QueryPrepared: body['query_prepared'],
    Steps: body['steps'] === undefined ? '' : JSON.stringify(body['steps']),
    ReqExtra: body['req_extra'],
  };
}

function branchRequest({ trans_type, branch_id, data, ...texts }: Body): object {
  return {
    TransType: trans_type,
    BranchID: branch_id,
    Data: texts,
    BusiPayload: Buffer.from(typeof data === 'string' ? data : ''),
  };
}
