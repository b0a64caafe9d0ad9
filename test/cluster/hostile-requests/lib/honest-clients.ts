// Clients that want nothing special: short sagas to a healthy service, and a look at how they ended,
// on every node, over HTTP and gRPC. They send at a fixed pace whether or not earlier requests were
// answered, so that one long standstill counts for each who meets it.
//
// A request that is refused goes to the same node again until it succeeds; its wait is all of that.

import { Client, credentials, status as GrpcStatus, Metadata } from '@grpc/grpc-js';
import { Agent, request } from 'undici';
import { type GrpcMethod, grpcCallOf, grpcMethods } from '../../../support/dtm-grpc.ts';
import type { LongestWait, Target } from './protocol.ts';

const PACE_MS = 300;
/** The first requests to new processes are slow; they say nothing about an attack. */
const WARM_REQUESTS = 60;
/** Of the turns of a node's client: the others use HTTP. */
const TURNS_PER_GRPC_SUBMIT = 4;
/** A connection of its own for every so many turns: new clients must find a place, too. */
const TURNS_PER_NEW_CONNECTION = 3;
const REPEAT_DELAY_MS = 25;
const ATTEMPT_MS_MAX = 30_000;

const DTM = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm');

interface Wait {
  readonly what: string;
  readonly fromMs: number;
  ms: number | undefined;
}

export interface HonestReport {
  readonly requests: number;
  readonly p99Ms: number;
  readonly longest: LongestWait;
  readonly refusals: Readonly<Record<string, number>>;
}

/** One attempt: undefined when it succeeded, else why not. */
type Attempt = () => Promise<string | undefined>;

export class HonestClients {
  readonly #participantUrl: string;
  readonly #dispatcher = new Agent({
    connections: 64,
    headersTimeout: ATTEMPT_MS_MAX,
    bodyTimeout: ATTEMPT_MS_MAX,
  });
  readonly #timers: NodeJS.Timeout[] = [];
  #waits = new Set<Wait>();
  #refusals = new Map<string, number>();
  #succeeded = 0;
  #warm: () => void = () => undefined;
  readonly warm = new Promise<void>((resolve) => {
    this.#warm = resolve;
  });

  constructor(nodes: readonly Target[], participantUrl: string) {
    this.#participantUrl = participantUrl;
    for (const node of nodes) this.#timers.push(this.#startClient(node));
  }

  /** Waits that are still open go on counting. */
  begin(): void {
    this.#waits = new Set([...this.#waits].filter(({ ms }) => ms === undefined));
    this.#refusals = new Map();
  }

  end(): HonestReport {
    const nowMs = Date.now();
    const waits = [...this.#waits]
      .map(({ ms, fromMs, what }) => ({ ms: ms ?? nowMs - fromMs, fromMs, what }))
      .sort((a, b) => a.ms - b.ms);
    return {
      requests: waits.length,
      p99Ms: waits[Math.floor(waits.length * 0.99)]?.ms ?? 0,
      longest: waits.at(-1) ?? { ms: 0, what: 'nothing', fromMs: nowMs },
      refusals: Object.fromEntries(this.#refusals),
    };
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
    void this.#dispatcher.destroy();
  }

  #startClient(node: Target): NodeJS.Timeout {
    const channel = new Client(node.grpcAddress, credentials.createInsecure());
    let turn = 0;
    return setInterval(() => {
      turn += 1;
      const gid = `honest-${process.pid}-${node.id}-${turn}`;
      void this.#buy(node, channel, gid, turn);
    }, PACE_MS);
  }

  async #buy(node: Target, channel: Client, gid: string, turn: number): Promise<void> {
    const steps = [1, 2].map((step) => ({
      action: `${this.#participantUrl}/pay-${step}`,
      compensate: `${this.#participantUrl}/refund-${step}`,
    }));
    const payloads = steps.map(() => '{"amount":30,"account":"a1"}');
    const body = { gid, trans_type: 'saga', steps, payloads, wait_result: true };
    const reset = turn % TURNS_PER_NEW_CONNECTION === 0;
    if (turn % TURNS_PER_GRPC_SUBMIT === 0) {
      const { method, message } = grpcCallOf('submit', body);
      await this.#wait(`submit over gRPC to node ${node.id}`, () =>
        grpcAttempt(channel, DTM[method], message),
      );
    } else {
      const text = JSON.stringify(body);
      await this.#wait(`submit to node ${node.id}`, () =>
        this.#httpAttempt('POST', `${node.url}/api/dtmsvr/submit`, { body: text, reset }),
      );
    }
    await this.#wait(`query to node ${node.id}`, () =>
      this.#httpAttempt('GET', `${node.url}/api/dtmsvr/query?gid=${gid}`, {
        reset,
        expected: '"status":"succeed"',
      }),
    );
  }

  async #wait(what: string, attempt: Attempt): Promise<void> {
    const wait: Wait = { what, fromMs: Date.now(), ms: undefined };
    this.#waits.add(wait);
    const startedAt = performance.now();
    for (;;) {
      const refusal = await attempt();
      if (refusal === undefined) break;
      this.#refusals.set(refusal, (this.#refusals.get(refusal) ?? 0) + 1);
      await new Promise((resolve) => setTimeout(resolve, REPEAT_DELAY_MS));
    }
    wait.ms = performance.now() - startedAt;
    this.#succeeded += 1;
    if (this.#succeeded === WARM_REQUESTS) this.#warm();
  }

  async #httpAttempt(
    method: 'GET' | 'POST',
    url: string,
    more: { readonly body?: string; readonly reset: boolean; readonly expected?: string },
  ): Promise<string | undefined> {
    const { expected = '', ...options } = more;
    try {
      const response = await request(url, { method, dispatcher: this.#dispatcher, ...options });
      const text = await response.body.text();
      if (response.statusCode !== 200) return refusalOf(response.statusCode, text);
      return text.includes(expected) ? undefined : `wrong answer ${text.slice(0, 300)}`;
    } catch (error) {
      return codeOf(error);
    }
  }
}

function grpcAttempt(
  channel: Client,
  method: GrpcMethod | undefined,
  message: object,
): Promise<string | undefined> {
  if (method === undefined) throw new Error('no such method');
  return new Promise((resolve) => {
    channel.makeUnaryRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      message,
      new Metadata(),
      { deadline: Date.now() + ATTEMPT_MS_MAX },
      (error) => resolve(error === null ? undefined : `gRPC ${GrpcStatus[error.code]}`),
    );
  });
}

/** Few enough to be counted: no gid, no time. */
function refusalOf(status: number, text: string): string {
  const code = /"code":"(\w+)"/.exec(text)?.[1];
  return `${status} ${code ?? text.slice(0, 120)}`;
}

export function codeOf(error: unknown): string {
  const { code, message } = error as { readonly code?: string; readonly message: string };
  return code ?? message;
}
