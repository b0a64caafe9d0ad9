// A Service as kube-proxy makes it, and clients that send sagas through it and never repeat a request.

import { once } from 'node:events';
import { connect, createServer, type Server } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { credentials, Client as GrpcClient } from '@grpc/grpc-js';
import { Client as HttpClient } from 'undici';
import { expect } from 'vitest';
import { grpcMethods } from '../../helpers/dtm-grpc.ts';
import type { Participant } from '../../integration/lib/participant.ts';

export const SUBMIT = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm')['Submit']!;
export const SERVICE_IP = '127.0.0.1';
const PAUSE_MS = 100;

/** New connections go to the endpoints in turn. A connection stays with its pod, also when this is no endpoint any more. */
export async function startService(port: number, endpoints: ReadonlySet<string>): Promise<Server> {
  let turn = 0;
  const options = { noDelay: true, allowHalfOpen: true };
  const server = createServer(options, (client) => {
    const pod = connect({ ...options, host: [...endpoints][turn++ % endpoints.size]!, port });
    client.on('error', () => pod.destroy());
    pod.on('error', () => client.destroy());
    client.pipe(pod).pipe(client);
  });
  await once(server.listen(port, SERVICE_IP), 'listening');
  return server;
}

export class Traffic {
  readonly gids: string[] = [];
  readonly failures: string[] = [];
  readonly #steps: readonly object[];
  readonly #clients: Promise<void>[] = [];
  #newConnections = 0;
  #isOver = false;

  constructor(participant: Participant) {
    this.#steps = [{ action: participant.url('action'), compensate: participant.url('undo') }];
  }

  /** Each pod gets a lasting connection of each protocol. One more client connects anew for every request. */
  start(ports: { readonly http: number; readonly grpc: number }, pods: number): void {
    for (let count = 0; count < pods; count += 1) {
      this.#clients.push(this.#overHttp(ports.http, false), this.#overGrpc(ports.grpc));
    }
    this.#clients.push(this.#overHttp(ports.http, true));
  }

  /** A second of the play is one request on a new connection. So the order of its events is the same on any machine. */
  async seconds(count: number): Promise<void> {
    const end = this.#newConnections + count;
    await expect.poll(() => this.#newConnections, { timeout: 120_000 }).toBeGreaterThanOrEqual(end);
  }

  grpcSaga(): object {
    const Steps = JSON.stringify(this.#steps);
    return { Gid: this.#newGid(), TransType: 'saga', Steps, BinPayloads: [Buffer.from('{}')] };
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }

  #newGid(): string {
    const gid = `saga-${this.gids.length}`;
    this.gids.push(gid);
    return gid;
  }

  async #overHttp(port: number, reset: boolean): Promise<void> {
    const client = new HttpClient(`http://${SERVICE_IP}:${port}`);
    const headers = { host: `assent.assent.svc:${port}` };
    const submit = { method: 'POST', path: '/api/dtmsvr/submit', headers, reset };
    await this.#repeat('HTTP', async () => {
      if (reset) this.#newConnections += 1;
      const saga = {
        gid: this.#newGid(),
        trans_type: 'saga',
        steps: this.#steps,
        payloads: ['{}'],
      };
      const { statusCode, body } = await client.request({ ...submit, body: JSON.stringify(saga) });
      const text = await body.text();
      if (statusCode !== 200) throw new Error(`${statusCode} ${text}`);
    });
    await client.close();
  }

  /** It has no policy for retries. Like every gRPC library, it moves a call that a GOAWAY has kept from beginning. */
  async #overGrpc(port: number): Promise<void> {
    const client = new GrpcClient(`ipv4:${SERVICE_IP}:${port}`, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1,
      'grpc.enable_http_proxy': 0,
    });
    const { path, requestSerialize, responseDeserialize } = SUBMIT;
    await this.#repeat('gRPC', async () => {
      const error = await new Promise<Error | null>((done) => {
        client.makeUnaryRequest(path, requestSerialize, responseDeserialize, this.grpcSaga(), done);
      });
      if (error !== null) throw error;
    });
    client.close();
  }

  async #repeat(protocol: string, submit: () => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      await submit().catch((error: unknown) => this.failures.push(`${protocol}: ${String(error)}`));
      await pause(PAUSE_MS);
    }
  }
}
