// The pages of gateways decide nothing, and the answers of old services still do (docs/internals/protocol.md §4.4).

import { describe, expect, it } from 'vitest';
import { httpBranchError } from '../../../../../src/client/branches/branch-outcome.ts';
import { classifyHttpResponse } from '../../../../../src/server/participants/http/form.ts';
import { classifyJsonRpcResponse } from '../../../../../src/server/participants/http/json-rpc-caller.ts';
import { callTo, closeAll, service } from '../../../../support/raw-grpc.ts';
import { branchCall, callOnce } from '../../../../support/scheduler-http.ts';
import { rawService, response, secureCallers } from '../../../../support/secure-callers.ts';

const TLS_ERROR = 'TLS error: OPENSSL_internal:SSLV3_ALERT_HANDSHAKE_FAILURE';
const CLIENT_ERRORS = { unknown: 'BranchError', failure: 'FailureError', ongoing: 'OngoingError' };

it.each([
  [503, TLS_ERROR, 'unknown'],
  [500, TLS_ERROR, 'unknown'],
  [502, 'upstream FAILURE', 'unknown'],
  [500, '<html>FAILURE</html>', 'unknown'],
  [503, '<h1>Maintenance ONGOING</h1>', 'unknown'],
  [500, '{"message":"INTEGRATION_FAILURE"}', 'unknown'],
  [500, '{"status":"FAILURE","message":"no upstream"}', 'unknown'],
  [401, '{"message":"FAILURE"}', 'unknown'],
  [403, 'FAILURE', 'unknown'],
  [302, 'FAILURE', 'unknown'],
  [502, '<p>{"dtm_result":"FAILURE"}</p>', 'unknown'],
  [500, '{"dtm_result":"SUCCESS"}', 'unknown'],
  [500, '{"dtm_result":"FAILURE"}', 'failure'],
  [503, '{\n "code": 1,\n "dtm_result" : "ONGOING"\n}', 'ongoing'],
  [500, '{"code":500,"message":"FAILURE"}', 'failure'],
  [500, '{"error":"reason:\\"no\\" money. FAILURE"}', 'failure'],
  [500, 'no money. FAILURE', 'failure'],
  [400, 'ONGOING', 'ongoing'],
] as const)('%i with %s is %s, to the server and to the client', (status, text, kind) => {
  expect([classifyHttpResponse(status, text), classifyJsonRpcResponse(status, text)]).toEqual([
    kind,
    kind,
  ]);
  const answer = { status, text, bytes: Buffer.from(text), assentCode: undefined };
  expect(httpBranchError(answer, 'url')?.name).toBe(CLIENT_ERRORS[kind]);
});

describe('12.44: behind a redirect', () => {
  const PAGE = '<!doctype html><form>Log in</form>';
  const POST = { payload: Buffer.from('{}') };
  const CHECK_BACK = { op: 'msg', type: 'msg' } as const;
  /** `?` in `location` stands for the query of the call. */
  const gateway = (status: number, location: string, last: string) =>
    rawService('http', (socket, path, query) =>
      socket.write(
        path === '/pay'
          ? response(status, '', `Location: ${location.replace(/\?$/, query)}\r\n`)
          : last,
      ),
    );

  it.each([
    [302, '/login', POST, response(200, PAGE), 'unknown'],
    [302, '/login?', POST, response(200, '{}'), 'unknown'],
    [303, '/login', POST, response(200), 'unknown'],
    [302, '/login', POST, response(200, 'last login: FAILURE'), 'unknown'],
    [302, '/login', POST, response(409), 'unknown'],
    [307, '/login', POST, response(200, PAGE), 'unknown'],
    [307, '/login', POST, response(200, 'please log in'), 'unknown'],
    [302, '/login', CHECK_BACK, response(200, '{}'), 'unknown'],
    [302, '/login?', CHECK_BACK, response(200, 'please log in'), 'unknown'],
    [301, '/pay/?', CHECK_BACK, response(200, PAGE), 'unknown'],
    [301, '/pay/?', CHECK_BACK, response(200, 'ok'), 'success'],
    [307, '/pay/?', POST, response(409, 'no money'), 'failure'],
    [308, '/v2/pay', POST, response(200, '{}'), 'success'],
    [303, '/result', POST, response(200, '{"dtm_result":"SUCCESS"}'), 'success'],
  ])('%#: %i to %s', async (status, location, how, last, kind) => {
    const { origin } = await gateway(status, location, last);
    const { http } = await secureCallers();
    expect((await callOnce(http, branchCall(`${origin}/pay`, how))).kind).toBe(kind);
  });

  it('a page is no result of JSON-RPC', async () => {
    const { origin } = await gateway(302, '/login', response(200, '{"login":true}'));
    const { jsonRpc } = await secureCallers();
    expect(await callOnce(jsonRpc, branchCall(`${origin}/pay?method=m`, POST))).toMatchObject({
      reason:
        'GET /login answered 200 after a redirect and without a dtm_result, like a login page',
    });
  });

  it('a path that is not ASCII is encoded once', async () => {
    const { origin } = await gateway(307, '/扣款', response(404));
    const { http } = await secureCallers();
    expect(await callOnce(http, branchCall(`${origin}/pay`))).toMatchObject({
      reason: `GET ${encodeURI('/扣款')} answered 404; only 200 means done`,
    });
  });

  it.each([
    [response(200, PAGE), 'success'],
    [response(503, TLS_ERROR), 'failure'],
  ])("the setting brings dtm's reading back: %#", async (last, kind) => {
    const { origin } = await gateway(302, '/login', last);
    const { http } = await secureCallers({ trustAnyPage: true });
    expect((await callOnce(http, branchCall(`${origin}/pay`, POST))).kind).toBe(kind);
  });
});

it.each([
  [502, {}],
  [200, {}],
  [502, { 'grpc-status': '10' }],
])('a page with the status %i and %o is no answer of gRPC', async (status, more) => {
  const { port } = await service((stream) => {
    const isBare = 'grpc-status' in more;
    stream.respond(
      { ':status': status, 'content-type': 'text/html', ...more },
      { endStream: isBare },
    );
    if (!isBare) stream.end('<html>Bad Gateway</html>');
  });
  const { grpc } = await secureCallers();
  const outcome = await callOnce(grpc, callTo(port));
  await closeAll();
  expect(outcome).toMatchObject({
    reason: `busi.Busi/TransIn answered ${status} of HTTP, and no gRPC${status === 502 ? '; the service behind the proxy is down or too slow' : ''}`,
  });
});

it('an OK of gRPC is a success although it comes with 200 trailers', async () => {
  const many = Array.from({ length: 200 }, (_, at): [string, string] => [`x-${at}`, 'a']);
  const { port } = await service((stream) => {
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.once('wantTrailers', () =>
      stream.sendTrailers({ ...Object.fromEntries(many), 'grpc-status': '0' }),
    );
    stream.end(Buffer.alloc(5));
  });
  const { grpc } = await secureCallers();
  const outcome = await callOnce(grpc, callTo(port));
  await closeAll();
  expect(outcome.kind).toBe('success');
});
