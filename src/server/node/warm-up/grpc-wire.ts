// A rehearsal's gRPC client and service.

import { Buffer } from 'node:buffer';
import { connect } from 'node:net';
import { systemClock } from '../../../base/system.ts';
import { ClientSession, ServerSession } from '../../http2/index.ts';
import { dtmProto } from '../grpc-api.ts';
import type { ScriptedBody, ScriptedRequest } from './script.ts';
import { type Client, LOOPBACK, listenOnLoopback, type Service } from './wire.ts';

const ignore = (): void => undefined;

const SESSION_PARTS = {
  clock: systemClock,
  headersMax: 64,
  headerBytesMax: 8 * 1024,
  repeatedHeaders: new Set([
    ':method',
    ':scheme',
    ':authority',
    ':path',
    ':status',
    'content-type',
  ]),
  closed: ignore,
  streamClosed: ignore,
};
const STREAMS_MAX = 100;
/** Before every message: not compressed, and its length. */
const PREFIX_BYTES = 5;
const CONTENT_TYPE = 'application/grpc';

export async function startGrpcService(secret: string): Promise<Service> {
  const path = `/${secret}.Service`;
  const { address, close } = await listenOnLoopback((socket) => {
    new ServerSession(socket, {
      ...SESSION_PARTS,
      streamsMax: STREAMS_MAX,
      opened: (stream, headers) => {
        if (headers[':path']?.startsWith(path) !== true) socket.destroy();
        if (socket.destroyed || stream.isClosed) return;
        const end = (): void => {
          stream.respond({ ':status': '200', 'content-type': CONTENT_TYPE });
          stream.end(Buffer.alloc(PREFIX_BYTES), { 'grpc-status': '0' });
        };
        stream.read({ data: ignore, end, closed: ignore });
      },
    });
  });
  return { address, url: address + path, close };
}

export class GrpcClient implements Client {
  readonly #session: ClientSession;

  constructor(port: number) {
    const socket = connect({ host: LOOPBACK, port, noDelay: true });
    this.#session = new ClientSession(socket, {
      ...SESSION_PARTS,
      settled: ignore,
      ending: ignore,
    });
  }

  send({ route, body }: ScriptedRequest): Promise<void> {
    return new Promise((resolve, reject) => {
      const method = dtmProto.definition[route.charAt(0).toUpperCase() + route.slice(1)];
      if (method === undefined || this.#session.hasEnded)
        throw new Error(`${route} cannot be sent`);
      const message = method.requestSerialize(
        route === 'registerBranch' ? branchRequestOf(body) : requestOf(body),
      );
      const prefix = Buffer.alloc(PREFIX_BYTES);
      prefix.writeUInt32BE(message.length, 1);
      const headers = {
        ':method': 'POST',
        ':scheme': 'http',
        ':authority': LOOPBACK,
        ':path': method.path,
        'content-type': CONTENT_TYPE,
        te: 'trailers',
      };
      let status: string | undefined;
      const stream = this.#session.request([headers], {
        data: ignore,
        end: (trailers) => {
          status = trailers?.['grpc-status'];
        },
        closed: () =>
          status === '0' ? resolve() : reject(new Error(`${route}: status ${status}`)),
      });
      stream.end(Buffer.concat([prefix, message]));
    });
  }

  close(): void {
    this.#session.close();
  }
}

function requestOf(body: ScriptedBody): object {
  return {
    Gid: body.gid,
    TransType: body.trans_type,
    TransOptions: { WaitResult: body['wait_result'] },
    CustomedData: body['custom_data'],
    BinPayloads: body.payloads?.map((text) => Buffer.from(text)),
    QueryPrepared: body['query_prepared'],
    Steps: JSON.stringify(body['steps']),
    ReqExtra: body['req_extra'],
  };
}

function branchRequestOf({ gid, trans_type, branch_id, data, ...texts }: ScriptedBody): object {
  return {
    Gid: gid,
    TransType: trans_type,
    BranchID: branch_id,
    Data: texts,
    BusiPayload: Buffer.from(typeof data === 'string' ? data : ''),
  };
}
