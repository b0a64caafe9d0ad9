// A whole node for the cases of one file. After each case it must still carry out a saga, and have logged no error.

import { randomUUID } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { Client, credentials, type ServiceError } from '@grpc/grpc-js';
import { afterAll, afterEach, beforeAll, expect, onTestFinished } from 'vitest';
import { grpcCallOf, grpcMethods } from '../../../../support/dtm-grpc.ts';
import {
  type RealCluster,
  type RealNode,
  startCluster,
} from '../../../../unit/server/real-nodes.ts';

type Texts = Readonly<Record<string, string>>;
type Body = Readonly<Record<string, unknown>>;

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

const DTM = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm');

/** A saga of one step, whose client waits for the result. An empty action succeeds without a call. */
export function sagaOf(action: string, more: Body = {}): Body & { readonly gid: string } {
  const steps = [{ action, compensate: '' }];
  return {
    gid: randomUUID(),
    trans_type: 'saga',
    steps,
    payloads: ['{}'],
    wait_result: true,
    ...more,
  };
}

export function grpcSubmitOf(saga: Body): Buffer {
  return DTM['Submit']!.requestSerialize(grpcCallOf('submit', saga).message);
}

/** dtm's routes say this with the status 500, and a header tells it from other errors. */
export function expectInvalid({ status, headers, text }: Reply, words: string | RegExp): void {
  expect([status, headers.get('assent-code')], text).toEqual([500, 'INVALID_REQUEST']);
  expect((JSON.parse(text) as { message: string }).message).toMatch(words);
}

/** `heard` resolves to all that the other side has sent, when it has closed the connection. */
export function dial(
  port: number,
  first: string | Uint8Array,
): { readonly socket: Socket; readonly heard: Promise<string> } {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  const chunks: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => chunks.push(chunk)).write(first);
  const heard = new Promise<string>((resolve) => {
    socket.on('close', () => resolve(Buffer.concat(chunks).toString('latin1')));
  });
  return { socket, heard };
}

export class Victim {
  readonly #headers: Texts;
  #cluster: RealCluster | undefined;

  /** For the tests of the file or the group in which it is made. `headers` go with every request. */
  constructor(flags: Texts = {}, headers: Texts = {}) {
    this.#headers = headers;
    beforeAll(async () => {
      const longTimeouts = {
        'transactions.requestTimeoutMs': '30s',
        'api.operationTimeoutMs': '30s',
      };
      this.#cluster = await startCluster([1], { ...longTimeouts, ...flags });
    });
    afterEach(async () => {
      // Where timeouts are short, a busy machine can make an honest request miss them.
      await expect.poll(async () => (await this.submit(sagaOf(''))).status).toBe(200);
      const { fatals, logger } = this.node;
      expect([...fatals, ...logger.records.filter(({ level }) => level === 'error')]).toEqual([]);
    });
    afterAll(() => this.#cluster?.close());
  }

  get node(): RealNode {
    return this.#cluster!.nodes[0]!;
  }

  get ports(): RealNode['config']['listen'] {
    return this.node.config.listen;
  }

  get url(): string {
    return `http://127.0.0.1:${this.ports.httpPort}`;
  }

  /** With a body it is a POST. */
  async ask(path: string, body?: string | object): Promise<Reply> {
    const response = await fetch(this.url + path, {
      method: body === undefined ? 'GET' : 'POST',
      headers: { 'content-type': 'application/json', ...this.#headers },
      body: typeof body === 'object' ? JSON.stringify(body) : (body ?? null),
    });
    return { status: response.status, headers: response.headers, text: await response.text() };
  }

  submit(body: string | object): Promise<Reply> {
    return this.ask('/api/dtmsvr/submit', body);
  }

  /** Undefined: there is no such transaction. */
  async statusOf(gid: string): Promise<string | undefined> {
    const { text } = await this.ask(`/api/dtmsvr/query?gid=${encodeURIComponent(gid)}`);
    return (JSON.parse(text) as { transaction: { status: string } | null }).transaction?.status;
  }

  /** Null: it has succeeded. */
  submitByGrpc(message: Buffer): Promise<ServiceError | null> {
    const client = new Client(`127.0.0.1:${this.ports.grpcPort}`, credentials.createInsecure());
    onTestFinished(() => client.close());
    const same = (bytes: Buffer): Buffer => bytes;
    return new Promise((resolve) => {
      client.makeUnaryRequest('/dtmgimp.Dtm/Submit', same, same, message, resolve);
    });
  }
}
