// client.ts HOST OWN_ADDRESS PROTO SERVICE_TOKEN VIEWER_TOKEN: submits sagas to a cluster until its input ends,
// and never repeats a request. It is also the service that the sagas call. At the end it prints a report.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { credentials, Client as GrpcClient, Metadata } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { Client as HttpClient } from 'undici';
import type { GrpcMethod } from '../../../support/dtm-grpc.ts';

export interface Report {
  readonly accepted: number;
  /** How many requests it has in flight at most. */
  readonly connections: number;
  readonly failures: readonly string[];
  /** The accepted sagas that have not succeeded, or whose calls were not exactly their action. */
  readonly unfinished: readonly string[];
}

const PAUSE_MS = 300;
const REQUEST_TIMEOUT_MS = 30_000;
const FINISH_TIMEOUT_MS = 120_000;
/** Of each protocol. The Service gives each to a random pod. */
const LASTING_CONNECTIONS = 3;

const [host = '', ownAddress = '', proto = '', serviceToken = '', viewerToken = ''] =
  process.argv.slice(2);
const origin = `http://${host}:36789`;
const authorization = `Bearer ${serviceToken}`;
const accepted: string[] = [];
const failures: string[] = [];
/** A barrier drops a repeated call, which any election may cause. */
const calls = new Set<string>();
let sent = 0;

const service = createServer((request, response) => {
  const { pathname, searchParams } = new URL(request.url ?? '', origin);
  calls.add(`${pathname} ${searchParams.get('gid')}`);
  request.resume().on('end', () => response.end('{"dtm_result":"SUCCESS"}'));
});
await once(service.listen(0, ownAddress), 'listening');
const { port } = service.address() as AddressInfo;
const url = `http://${ownAddress}:${port}`;
const steps = [{ action: `${url}/action`, compensate: `${url}/undo` }];

async function repeat(protocol: string, submit: (gid: string) => Promise<void>): Promise<void> {
  while (!process.stdin.readableEnded) {
    sent += 1;
    const gid = `saga-${port}-${sent}`;
    try {
      await submit(gid);
      if (accepted.push(gid) === 1) console.log('started');
    } catch (error) {
      failures.push(`${new Date().toISOString()} ${protocol}: ${String(error)}`);
    }
    await pause(PAUSE_MS);
  }
}

/** `reset`: a new connection for every request. */
function overHttp(reset: boolean): Promise<void> {
  const client = new HttpClient(origin, { headersTimeout: REQUEST_TIMEOUT_MS });
  return repeat(reset ? 'HTTP' : 'HTTP with keep-alive', async (gid) => {
    const { statusCode, body } = await client.request({
      method: 'POST',
      path: '/api/dtmsvr/submit',
      headers: { authorization },
      body: JSON.stringify({ gid, trans_type: 'saga', steps, payloads: ['{}'] }),
      reset,
    });
    const text = await body.text();
    if (statusCode !== 200) throw new Error(`${statusCode} ${text}`);
  });
}

/** It has no retry policy. Like every gRPC library, it moves a call that a GOAWAY has kept from beginning. */
function overGrpc(): Promise<void> {
  const client = new GrpcClient(`ipv4:${host}:36790`, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
  const methods = loadSync(proto, { keepCase: true })['dtmgimp.Dtm'] as unknown;
  const { path, requestSerialize, responseDeserialize } = (methods as { Submit: GrpcMethod })
    .Submit;
  const rest = {
    TransType: 'saga',
    Steps: JSON.stringify(steps),
    BinPayloads: [Buffer.from('{}')],
  };
  const metadata = new Metadata();
  metadata.set('authorization', authorization);
  return repeat('gRPC', async (Gid) => {
    const options = { deadline: Date.now() + REQUEST_TIMEOUT_MS };
    const error = await new Promise<Error | null>((done) => {
      const saga = { Gid, ...rest };
      client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        saga,
        metadata,
        options,
        done,
      );
    });
    if (error !== null) throw error;
  });
}

async function unfinished(): Promise<readonly string[]> {
  const succeeded = new Set<string>();
  const headers = { authorization: `Bearer ${viewerToken}` };
  let position = '';
  do {
    const query = new URLSearchParams({ status: 'succeed', limit: '1000', position }).toString();
    const page = (await (await fetch(`${origin}/api/dtmsvr/all?${query}`, { headers })).json()) as {
      transactions: { gid: string }[];
      next_position: string;
    };
    for (const { gid } of page.transactions) succeeded.add(gid);
    position = page.next_position;
  } while (position !== '');
  return accepted.filter(
    (gid) => !succeeded.has(gid) || !calls.has(`/action ${gid}`) || calls.has(`/undo ${gid}`),
  );
}

process.stdin.resume();
const lasting = Array.from({ length: LASTING_CONNECTIONS }, () => [overHttp(false), overGrpc()]);
const { length: connections } = await Promise.all([overHttp(true), ...lasting.flat()]);

const endMs = Date.now() + FINISH_TIMEOUT_MS;
let left: readonly string[] = accepted;
while (left.length > 0 && Date.now() < endMs) {
  await pause(PAUSE_MS);
  left = await unfinished().catch(() => left);
}
const report: Report = { accepted: accepted.length, connections, failures, unfinished: left };
process.stdout.write(JSON.stringify(report), () => process.exit(0));
