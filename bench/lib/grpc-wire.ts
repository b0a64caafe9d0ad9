// dtm's gRPC API for load, on the nodes' own HTTP/2: node:http2 or the gRPC library would cost the load
// several times as much CPU, on the cores that the system under test needs.
//
// A message is encoded once without its gid and sent behind it: in protobuf, the fields of two encoded
// messages one after the other are one message with all of them.

import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { loadSync } from '@grpc/proto-loader';
import { ClientSession, type Headers } from '../../src/server/http2/index.ts';
import { SESSION_PARTS } from './grpc-session.ts';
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
  ':scheme': 'http',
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
  readonly #common: Headers;
  readonly #sessions: ClientSession[];
  /** Calls that wait for a stream, as in every gRPC library. */
  readonly #waiting = new Map<ClientSession, (() => void)[]>();
  #turn = 0;

  /** A token is sent over TLS. */
  constructor(address: string, connections: number, token?: string) {
    const secure =
      token === undefined ? {} : { ':scheme': 'https', authorization: `Bearer ${token}` };
    this.#common = { ':authority': address, ...HEADERS, ...secure };
    this.#sessions = Array.from({ length: connections }, () => this.#connect());
  }

  toServer(route: Route, body: Body, expected?: Expected): Send {
    const method = SERVICE[METHODS[route]];
    if (method === undefined) throw new Error(`${route} has no method`);
    const rest = method.requestSerialize(
      route === 'registerBranch' ? branchRequest(body) : transactionRequest(body),
    );
    const headers = [this.#common, { ':path': method.path }];
    return (gid) => this.#call(headers, framed(gid, rest), expected);
  }

  toBranch({ url, type, branchId, op }: BranchCall): Send {
    const headers = {
      ':path': url.slice(url.indexOf('/')),
      'dtm-trans_type': type,
      'dtm-branch_id': branchId,
      'dtm-op': op,
    };
    const message = Buffer.concat([prefix(PAYLOAD.length), PAYLOAD]);
    return (gid) => this.#call([this.#common, headers, { 'dtm-gid': gid }], message);
  }

  async close(): Promise<void> {
    for (const session of this.#sessions) session.close();
  }

  #connect(): ClientSession {
    const { hostname, port } = new URL(`http://${this.#common[':authority']}`);
    const host = hostname.replace(/^\[|\]$/g, '');
    const options = { host, port: Number(port), ALPNProtocols: ['h2'] };
    const socket = this.#common[':scheme'] === 'https' ? connectTls(options) : connect(options);
    const goOn = (): void => this.#goOn(session);
    const session = new ClientSession(socket.setNoDelay(), {
      ...SESSION_PARTS,
      settingsReceived: goOn,
      ending: goOn,
      streamClosed: goOn,
      closed: goOn,
    });
    return session;
  }

  #goOn(session: ClientSession): void {
    const waiting = this.#waiting.get(session);
    if (waiting === undefined) return;
    // Each takes its stream before the next one is looked at.
    while (waiting.length > 0 && (session.hasEnded || session.streamCount < session.streamsMax))
      waiting.shift()?.();
    if (waiting.length === 0) this.#waiting.delete(session);
  }

  #call(headers: readonly Headers[], message: Buffer, expected?: Expected): Promise<boolean> {
    this.#turn = (this.#turn + 1) % this.#sessions.length;
    const known = this.#sessions[this.#turn];
    const session = known?.hasEnded === false ? known : this.#connect();
    this.#sessions[this.#turn] = session;
    const send = (): Promise<boolean> => this.#send(session, headers, message, expected);
    if (session.streamCount < session.streamsMax) return send();
    return new Promise((resolve) => {
      const waiting = this.#waiting.get(session) ?? [];
      this.#waiting.set(session, waiting);
      waiting.push(() => {
        if (session.isClosed) resolve(false);
        else resolve(session.hasEnded ? this.#call(headers, message, expected) : send());
      });
    });
  }

  #send(
    session: ClientSession,
    headers: readonly Headers[],
    message: Buffer,
    expected?: Expected,
  ): Promise<boolean> {
    return new Promise((resolve) => {
      let answerBytes = 0;
      let isOk = false;
      const stream = session.request(headers, {
        data: (bytes) => {
          answerBytes += bytes.length;
        },
        end: (trailers) => {
          const status = trailers?.['grpc-status'];
          if (status === UNAVAILABLE) this.refusalCount += 1;
          isOk =
            expected === 'failure'
              ? status === ABORTED
              : status === '0' && answerBytes >= PREFIX_BYTES;
        },
        // A server that renews its connections refuses the calls that cross its goodbye.
        closed: () =>
          resolve(
            stream.isRefused && session.hasEnded ? this.#call(headers, message, expected) : isOk,
          ),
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
