// Clients of every pattern, over HTTP and gRPC. They never retry.

import { setTimeout as delay } from 'node:timers/promises';
import { Client, credentials, status } from '@grpc/grpc-js';
import { grpcCallOf, grpcMethods } from '../../support/dtm-grpc.ts';
import type { Ledger } from './ledger.ts';

type Body = Readonly<Record<string, unknown>>;
/** Resolves to 200, to 409, or to what went wrong. */
export type Send = (route: string, body: Body) => Promise<number | string>;

export interface Outcome {
  readonly status: 'succeed' | 'failed' | 'submitted';
  readonly effects: readonly string[];
}

const METHODS = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm');

export function overHttp(url: string): Send {
  return async (route, body) => {
    const response = await fetch(`${url}/api/dtmsvr/${route}`, {
      method: 'POST',
      body: JSON.stringify(body),
    });
    const text = await response.text();
    return response.status === 200 || response.status === 409
      ? response.status
      : `${response.status} ${text}`;
  };
}

export function overGrpc(port: number): Send & { close(): void } {
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
    'grpc.enable_retries': 0,
  });
  const send: Send = (route, body) => {
    const { method, message } = grpcCallOf(route, body);
    const { path, requestSerialize, responseDeserialize } = METHODS[method]!;
    return new Promise((resolve) => {
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, message, (error) =>
        resolve(error === null ? 200 : error.code === status.ABORTED ? 409 : error.message),
      );
    });
  };
  return Object.assign(send, { close: () => client.close() });
}

export class Clients {
  readonly expected = new Map<string, Outcome>();
  readonly errors: string[] = [];
  requestCount = 0;
  usesTopics = true;
  readonly #ledger: Ledger;
  #loops: Promise<void>[] = [];
  #isRunning = false;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  async ask(send: Send, route: string, body: Body, wanted = 200): Promise<void> {
    this.requestCount += 1;
    const got = await send(route, body).catch(
      (error: unknown) => `${String(error)}: ${String((error as Error).cause)}`,
    );
    if (got !== wanted) this.errors.push(`${route} ${String(body['gid'])}: ${got}`);
  }

  saga(
    gid: string,
    steps: readonly (readonly [Parameters<Ledger['url']>[0], Parameters<Ledger['url']>[0]?])[],
    more: Body = {},
  ): Body {
    const { url } = this.#ledger;
    return {
      gid,
      trans_type: 'saga',
      retry_interval: 1,
      steps: steps.map(([action, compensate = 'ok']) => ({
        action: url(action),
        compensate: url(compensate),
      })),
      payloads: steps.map((_, at) => `{"step":${at},"to":"订单"}`),
      ...more,
    };
  }

  message(gid: string, actions: readonly string[], more: Body = {}): Body {
    const steps = actions.map((action) => ({ action }));
    return {
      gid,
      trans_type: 'msg',
      retry_interval: 1,
      steps,
      payloads: steps.map(() => '{"n":1}'),
      ...more,
    };
  }

  /** Prepares it, and registers and tries a branch for each of `paths`. */
  async tryAll(
    send: Send,
    gid: string,
    type: 'tcc' | 'xa',
    paths: readonly ('ok' | 'down')[],
    more: Body = {},
  ): Promise<Body> {
    const head = { gid, trans_type: type };
    await this.ask(send, 'prepare', {
      ...head,
      timeout_to_fail: 3_600,
      retry_interval: 1,
      ...more,
    });
    for (const [at, path] of paths.entries()) {
      const url = this.#ledger.url(path);
      const urls = type === 'tcc' ? { confirm: url, cancel: url, data: '{"n":1}' } : { url };
      await this.ask(send, 'registerBranch', { ...head, branch_id: `0${at + 1}`, ...urls });
      this.#ledger.apply(gid, `0${at + 1}`, 'try');
    }
    return { ...head, retry_interval: 1 };
  }

  /** Some think for seconds between their requests, and so span each change of phase. */
  start(sends: readonly Send[]): void {
    this.#isRunning = true;
    this.#loops = Array.from({ length: 24 }, async (_, client) => {
      for (let count = 0; this.#isRunning; count += 1) {
        const think = () => delay(client < 4 ? 5 : Math.random() * 3_000);
        await this.#one(
          sends[client % sends.length]!,
          // On bolt, dtm loses the branches of a gid that starts with another gid.
          `load-${client}-${count}.`,
          client + count,
          think,
        );
        await delay(20);
      }
    });
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  async #one(send: Send, gid: string, turn: number, think: () => Promise<void>): Promise<void> {
    const { url } = this.#ledger;
    const expect = (status: Outcome['status'], ...effects: string[]) =>
      this.expected.set(gid, { status, effects });
    switch (turn % 7) {
      case 0:
        expect('succeed', '01 action', '02 action');
        return this.ask(send, 'submit', this.saga(gid, [['ok'], ['ok']], { wait_result: true }));
      case 1:
        expect('failed');
        return this.ask(send, 'submit', this.saga(gid, [['ok'], ['refuse']]));
      case 2:
      case 3: {
        const type = turn % 7 === 2 ? 'tcc' : 'xa';
        expect('succeed', `01 ${type === 'tcc' ? 'confirm' : 'commit'}`, '01 try');
        const head = await this.tryAll(send, gid, type, ['ok']);
        await think();
        return this.ask(send, 'submit', head);
      }
      case 4: {
        expect('failed');
        const head = await this.tryAll(send, gid, 'tcc', ['ok', 'ok']);
        await think();
        return this.ask(send, 'abort', head);
      }
      case 5: {
        const { usesTopics } = this;
        expect('succeed', ...(usesTopics ? ['01-01 action', '01-02 action'] : ['01 action']));
        const message = this.message(gid, [usesTopics ? 'topic://orders' : url('ok')], {
          query_prepared: url('check'),
          timeout_to_fail: 3_600,
          retry_interval: 60,
        });
        await this.ask(send, 'prepare', message);
        await think();
        return this.ask(send, 'submit', message);
      }
      default: {
        expect('succeed');
        const head = { gid, trans_type: 'workflow' };
        await this.ask(send, 'prepareWorkflow', {
          ...head,
          query_prepared: url('check'),
          custom_data: '{"name":"order","data":"AQI="}',
        });
        await think();
        await this.ask(send, 'registerBranch', {
          ...head,
          branch_id: '01',
          op: 'action',
          status: 'succeed',
          sync: '1',
          data: 'result',
        });
        return this.ask(send, 'submit', {
          ...head,
          req_extra: { status: 'succeed', result: 'AQI=' },
        });
      }
    }
  }
}
