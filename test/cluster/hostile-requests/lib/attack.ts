// What a case needs to be hostile: requests over HTTP, JSON-RPC and gRPC, raw connections, and a record
// of how they were answered and of what may be left running.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { Client, credentials, status as GrpcStatus, Metadata } from '@grpc/grpc-js';
import { Agent, request } from 'undici';
import { grpcMethods } from '../../../support/dtm-grpc.ts';
import { codeOf } from './honest-clients.ts';
import type { AttackReport, SentRequest, Target } from './protocol.ts';

const REQUEST_MS_MAX = 30_000;
const KEPT_TEXT_LENGTH = 4_096;
const KEPT_REQUESTS = 200;
/** Of what names a request. */
const SHOWN_LENGTH = 60;
const DTM = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm');

export type Fields = Readonly<Record<string, unknown>>;

export interface Answer {
  /** HTTP status, name of the gRPC status, or what became of the connection. */
  readonly status: string;
  /** Its beginning. */
  readonly text: string;
  readonly bytes: number;
}

export interface Sending {
  /** Names the request where it is found to have made others wait. */
  readonly what?: string;
  /** Otherwise the nodes take turns. */
  readonly nodeId?: number;
}

export class Attack {
  readonly nodes: readonly Target[];
  readonly #run = randomUUID().slice(0, 8);
  readonly #dispatcher = new Agent({
    connections: 256,
    headersTimeout: REQUEST_MS_MAX,
    bodyTimeout: REQUEST_MS_MAX,
  });
  readonly #channels = new Map<number, Client>();
  readonly #answers = new Map<string, number>();
  readonly #gids: string[] = [];
  readonly #topics = new Set<string>();
  #requests: SentRequest[] = [];
  #turn = 0;

  constructor(nodes: readonly Target[]) {
    this.nodes = nodes;
  }

  /** Of a transaction that is stopped when the attack is over. */
  gid(name = 'hostile'): string {
    const gid = `${name}-${this.#run}-${this.#gids.length}`;
    this.#gids.push(gid);
    return gid;
  }

  node(nodeId?: number): Target {
    this.#turn += 1;
    const index = nodeId === undefined ? this.#turn % this.nodes.length : nodeId - 1;
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`no node ${String(nodeId)}`);
    return node;
  }

  async leader(): Promise<Target> {
    const response = await request(`${this.node().url}/v1/node`);
    const { leaderId } = (await response.body.json()) as { readonly leaderId: number | null };
    return this.node(leaderId ?? 1);
  }

  /** `body`: sent as it is when it is text. */
  post(route: string, body: Fields | string, sending: Sending = {}): Promise<Answer> {
    return this.#http('POST', `/api/dtmsvr/${route}`, textOf(body), sending);
  }

  get(path: string, sending: Sending = {}): Promise<Answer> {
    return this.#http('GET', `/api/dtmsvr/${path}`, undefined, sending);
  }

  /** `params`: JSON text. */
  jsonRpcText(method: string, params: string, sending: Sending = {}): Promise<Answer> {
    const body = `{"jsonrpc":"2.0","id":1,"method":"${method}","params":${params}}`;
    return this.#http('POST', '/api/json-rpc', body, sending);
  }

  grpcMessage(name: string, message: object, sending: Sending = {}): Promise<Answer> {
    const method = DTM[name];
    if (method === undefined) throw new Error(`no method ${name}`);
    const node = this.node(sending.nodeId);
    const what = `${sending.what ?? name} over gRPC to node ${node.id}`;
    const serialize = method.requestSerialize;
    return this.#record(
      what,
      () =>
        new Promise((resolve) => {
          this.#channel(node).makeUnaryRequest(
            method.path,
            serialize,
            method.responseDeserialize,
            message,
            new Metadata(),
            { deadline: Date.now() + REQUEST_MS_MAX },
            (error) => {
              const status = GrpcStatus[error?.code ?? 0] ?? 'no status';
              resolve({ status, text: error?.details ?? '', bytes: 0 });
            },
          );
        }),
    );
  }

  async subscribe(topic: string, urls: readonly string[]): Promise<void> {
    this.#topics.add(topic);
    await inParallel(urls, 128, (url) =>
      this.get(`subscribe?topic=${topic}&url=${encodeURIComponent(url)}&remark=`),
    );
  }

  /** A connection that nothing is sent on yet. Its errors are what the attack asks for. */
  async connection(nodeId?: number, port: 'http' | 'grpc' = 'http'): Promise<Socket> {
    const node = this.node(nodeId);
    const at = port === 'http' ? new URL(node.url).port : node.grpcAddress.split(':')[1];
    const socket = connect(Number(at), '127.0.0.1');
    socket.on('error', () => undefined);
    await Promise.race([once(socket, 'connect'), once(socket, 'close')]).catch(() => undefined);
    this.count(socket.destroyed ? 'refused connection' : 'connection');
    return socket;
  }

  /** Counts an answer that no other method of this class saw. */
  count(answer: string): void {
    this.#answers.set(answer, (this.#answers.get(answer) ?? 0) + 1);
  }

  report(): AttackReport {
    return {
      answers: Object.fromEntries(this.#answers),
      gids: this.#gids,
      topics: [...this.#topics],
      requests: this.#requests,
    };
  }

  #channel(node: Target): Client {
    const found = this.#channels.get(node.id);
    if (found !== undefined) return found;
    const channel = new Client(node.grpcAddress, credentials.createInsecure(), {
      'grpc.max_receive_message_length': -1,
    });
    this.#channels.set(node.id, channel);
    return channel;
  }

  #http(
    method: 'GET' | 'POST',
    path: string,
    body: string | undefined,
    sending: Sending,
  ): Promise<Answer> {
    const node = this.node(sending.nodeId);
    const what = `${sending.what ?? path.slice(0, SHOWN_LENGTH)} to node ${node.id}`;
    return this.#record(what, async () => {
      const response = await request(node.url + path, {
        method,
        dispatcher: this.#dispatcher,
        ...(body === undefined ? {} : { body }),
      });
      let text = '';
      let bytes = 0;
      for await (const chunk of response.body as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        if (text.length < KEPT_TEXT_LENGTH) text += chunk.toString('latin1');
      }
      return { status: String(response.statusCode), text, bytes };
    });
  }

  async #record(what: string, send: () => Promise<Answer>): Promise<Answer> {
    const fromMs = Date.now();
    const answer = await send().catch(
      (error: unknown): Answer => ({ status: codeOf(error), text: '', bytes: 0 }),
    );
    this.count(answer.status);
    this.#requests.push({ what, fromMs, untilMs: Date.now(), answer: shown(answer) });
    if (this.#requests.length > 2 * KEPT_REQUESTS) this.#keepLongest();
    return answer;
  }

  #keepLongest(): void {
    const duration = ({ fromMs, untilMs }: SentRequest): number => untilMs - fromMs;
    this.#requests = this.#requests
      .sort((a, b) => duration(b) - duration(a))
      .slice(0, KEPT_REQUESTS);
  }
}

function shown({ status, text }: Answer): string {
  return `${status} ${text.slice(0, 160)}`;
}

function textOf(body: Fields | string): string {
  return typeof body === 'string' ? body : JSON.stringify(body);
}

export async function inParallel<T>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<unknown>,
): Promise<void> {
  const left = items.values();
  const worker = async (): Promise<void> => {
    for (const item of left) await work(item);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

/** How long what was sent may do its harm before it is stopped. */
export function linger(seconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, seconds * 1000));
}
