// The port's guards change no response: the same requests go to it and to a plain grpc-js server.

import { once } from 'node:events';
import { connect, type IncomingHttpHeaders, type OutgoingHttpHeaders } from 'node:http2';
import { promisify } from 'node:util';
import { Server, ServerCredentials, status as Status, type sendUnaryData } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LiveSettings } from '../../../../src/server/config/index.ts';
import { loadService } from '../../../../src/server/grpc/protos.ts';
import { Health } from '../../../../src/server/metrics/health.ts';
import { Metrics } from '../../../../src/server/metrics/index.ts';
import { createGrpcServer } from '../../../../src/server/node/grpc-api.ts';
import {
  configWith,
  FakeCoordinator,
  RecordingLog,
  statusSource,
  testAuthorizer,
  testEgress,
} from '../fakes.ts';

const config = configWith({ 'api.bodyBytesMax': '4096', 'api.transactionBytesMax': '2048' });
const coordinator = new FakeCoordinator();
const own = createGrpcServer(config, {
  egress: testEgress(),
  authorizer: testAuthorizer(),
  settings: new LiveSettings(config),
  coordinator: () => coordinator,
  health: new Health(statusSource({}), 1_000),
  metrics: new Metrics('v0'),
  logger: new RecordingLog(),
});
const library = new Server({ 'grpc.max_receive_message_length': 4_096 });
const ports = { own: 0, library: 0 };
let libraryCount = 0;

beforeAll(async () => {
  library.addService(loadService('dtmgimp.proto', 'dtmgimp.Dtm').definition, {
    Abort: (_call: unknown, answer: sendUnaryData<object>) => {
      libraryCount += 1;
      answer(null, {});
    },
  });
  const bind = promisify(library.bindAsync.bind(library));
  ports.library = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
  ports.own = (await own.listen({ host: '127.0.0.1', port: 0 })).port;
});

afterAll(async () => {
  library.forceShutdown();
  await own.close();
});

/** The gid `g` and the type `saga`. */
const MESSAGE = '\0\0\0\0\x09\x0a\x01g\x12\x04saga';

interface Request {
  readonly headers?: OutgoingHttpHeaders;
  readonly pieces: readonly string[];
  readonly neverEnds?: boolean;
}

async function answerOf(port: number, { headers, pieces, neverEnds }: Request) {
  const session = connect(`http://127.0.0.1:${port}`);
  const stream = session.request({
    ':method': 'POST',
    ':path': '/dtmgimp.Dtm/Abort',
    'content-type': 'application/grpc',
    ...headers,
  });
  const seen: IncomingHttpHeaders = {};
  let body = '';
  for (const event of ['response', 'trailers'])
    stream.on(event, (more: object) => Object.assign(seen, more));
  stream.on('data', (bytes: Buffer) => {
    body += bytes.toString('hex');
  });
  const ended = once(stream, 'end');
  for (const piece of pieces) await new Promise((sent) => stream.write(piece, 'latin1', sent));
  if (neverEnds !== true) stream.end();
  await ended;
  session.destroy();
  // The library words some problems for methods that stream.
  const message = String(seen['grpc-message']).replace('server%20streaming%20method%20', '');
  return {
    ...Object.fromEntries(Object.entries(seen)),
    date: undefined,
    // The library lists encodings that a node refuses (specification.test.ts).
    'grpc-accept-encoding': undefined,
    'grpc-message': message,
    body,
  };
}

it.each<[string, Status, Request]>([
  ['a message', Status.OK, { pieces: [MESSAGE] }],
  ['a message in single bytes', Status.OK, { pieces: MESSAGE.split('') }],
  ['a deadline', Status.OK, { headers: { 'grpc-timeout': '1H' }, pieces: [MESSAGE] }],
  [
    'an encoding that is not used',
    Status.OK,
    { headers: { 'grpc-encoding': 'gzip' }, pieces: [MESSAGE] },
  ],
  ['no message', Status.UNIMPLEMENTED, { pieces: [] }],
  ['half a prefix', Status.UNIMPLEMENTED, { pieces: ['\0\0'] }],
  ['half a message', Status.UNIMPLEMENTED, { pieces: [MESSAGE.slice(0, -1)] }],
  ['two messages', Status.UNIMPLEMENTED, { pieces: [MESSAGE + MESSAGE] }],
  ['a damaged message', Status.INTERNAL, { pieces: ['\0\0\0\0\x02\x2a\x7f'] }],
  ['a message that is too long', Status.RESOURCE_EXHAUSTED, { pieces: ['\0\0\0\x10\x01'] }],
  [
    'a deadline that is no time',
    Status.INTERNAL,
    { headers: { 'grpc-timeout': 'soon' }, pieces: [], neverEnds: true },
  ],
  [
    'a deadline that passes',
    Status.DEADLINE_EXCEEDED,
    { headers: { 'grpc-timeout': '5m' }, pieces: [MESSAGE.slice(0, -1)], neverEnds: true },
  ],
  [
    'an unknown method',
    Status.UNIMPLEMENTED,
    { headers: { ':path': '/dtmgimp.Dtm/Nothing' }, pieces: [] },
  ],
])(
  'RX1: %s is answered as the library does, and executed only if it succeeds',
  async (_what, code, request) => {
    libraryCount = 0;
    coordinator.requests.length = 0;
    const answer = await answerOf(ports.own, request);
    expect(answer).toEqual(await answerOf(ports.library, request));
    expect(answer).toMatchObject({ 'grpc-status': `${code}` });
    const count = code === Status.OK ? 1 : 0;
    expect([coordinator.requests.length, libraryCount]).toEqual([count, count]);
  },
);
