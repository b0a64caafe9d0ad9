// Branch calls to a service that responds at once.

import { lookup } from 'node:dns';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { Pool } from 'undici';
import { systemClock, systemRandom } from '../../src/base/system.ts';
import { FairScheduler } from '../../src/server/participants/fair-scheduler.ts';
import { Http1Pool } from '../../src/server/participants/http/http1-pool.ts';
import { ReusePolicy } from '../../src/server/participants/http/reuse-policy.ts';
import { DEFAULT_PARTICIPANTS_CONFIG, GrpcCaller } from '../../src/server/participants/index.ts';
import { startListener, stopProcess } from '../../test/support/processes.ts';
import type { Pair } from './pair.ts';

const PAYLOAD = Buffer.from('{"amount":30,"account":"a1"}');
const TIMEOUT_MS = 60_000;
const cpuUsage = async () => process.cpuUsage();

function httpCall(gid: string, done: (isOk: boolean) => void) {
  let status = 0;
  return {
    gid,
    method: 'POST' as const,
    path: `/in?branch_id=01&gid=${gid}&op=action&trans_type=saga`,
    headers: ['content-type', 'application/json'],
    body: PAYLOAD,
    onRequestStart: () => undefined,
    onResponseStart: (_controller: unknown, code: number) => {
      status = code;
    },
    onResponseData: () => undefined,
    onResponseEnd: () => done(status === 200),
    onResponseError: () => done(false),
  };
}

/** Pool against pool, each through its cheapest interface. */
export async function httpClients(): Promise<Pair> {
  const { child, port } = await startListener(`${import.meta.dirname}/../lib/participants.ts`, []);
  const origin = `http://127.0.0.1:${port}`;
  const reuse = new ReusePolicy(0, () => undefined);
  const ports = { clock: systemClock, scheduler: new FairScheduler(systemClock), reuse, lookup };
  const own = new Http1Pool(origin, ports, DEFAULT_PARTICIPANTS_CONFIG);
  const library = new Pool(origin, { headersTimeout: 0, bodyTimeout: 0 });
  return {
    own: (gid) => new Promise((done) => own.dispatch(httpCall(gid, done))),
    library: (gid) =>
      new Promise((done) => {
        const call = httpCall(gid, done);
        const { method, path, headers, body } = call;
        library.dispatch({ method, path, headers, body }, call);
      }),
    cpuUsage,
    close: async () => {
      await Promise.all([own.close(), library.close(), stopProcess(child)]);
    },
  };
}

/** Our side includes the queue and the circuit breaker, which grpc-js would need as well. */
export async function grpcClients(): Promise<Pair> {
  const program = `${import.meta.dirname}/../lib/grpc-participants.ts`;
  const { child, port } = await startListener(program, []);
  const [address, path] = [`127.0.0.1:${port}`, '/bank.Bank/In'];
  const egress = { refusal: () => undefined, refusalToDial: () => undefined };
  const ports = { clock: systemClock, random: systemRandom, egress, lookup };
  const own = new GrpcCaller(ports, DEFAULT_PARTICIPANTS_CONFIG);
  const library = new Client(address, credentials.createInsecure(), {
    'grpc.enable_channelz': 0,
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
  });
  const url = address + path;
  const same = (bytes: Buffer): Buffer => bytes;
  return {
    own: (gid) =>
      new Promise((done) => {
        const call = {
          gid,
          type: 'saga',
          branchId: '01',
          op: 'action',
          url,
          protocol: 'grpc',
          payload: PAYLOAD,
          headers: {},
          timeoutMs: TIMEOUT_MS,
        } as const;
        own.call(
          call,
          () => true,
          ({ kind }) => done(kind === 'success'),
        );
      }),
    library: (gid) =>
      new Promise((done) => {
        const metadata = new Metadata();
        metadata.set('dtm-gid', gid);
        metadata.set('dtm-trans_type', 'saga');
        metadata.set('dtm-branch_id', '01');
        metadata.set('dtm-op', 'action');
        const options = { deadline: Date.now() + TIMEOUT_MS };
        library.makeUnaryRequest(path, same, same, PAYLOAD, metadata, options, (error) =>
          done(error === null),
        );
      }),
    cpuUsage,
    close: async () => {
      library.close();
      await Promise.all([own.close(), stopProcess(child)]);
    },
  };
}
