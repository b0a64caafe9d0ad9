// One process of the application, with the real client and worker.

import { type HttpRequest, headersWith } from '../../../src/client/coordinator/http-request.ts';
import { type HttpResponse, rawPartsOf } from '../../../src/client/coordinator/http-response.ts';
import { SYSTEM_CLOCK } from '../../../src/client/core/clock.ts';
import { AssentClient, type Worker } from '../../../src/client/index.ts';
import {
  CLUSTER_URL,
  connectionRefused,
  type ReceivedResponse,
  type SentRequest,
  textResponse,
} from '../../../src/testing/messages.ts';
import { SimProcess } from '../sim-clock.ts';
import { PAYOUT_WORKFLOWS, PAYOUTS_URL } from './payouts.ts';
import { SETTLEMENT_WORKFLOWS, SETTLEMENTS_URL } from './settlements.ts';
import { type WorkflowDeps, Workflows } from './workflows.ts';
import type { World } from './world.ts';

export const PROGRAM_URL = 'http://program';
export const CALLBACK_URL = `${PROGRAM_URL}/callback`;
/** The wallet has a barrier, and the bank takes idempotency keys. */
const WITHOUT_RECEIPTS = ['http://mail', PAYOUTS_URL, SETTLEMENTS_URL];

export class Program {
  readonly client: AssentClient;
  readonly worker: Worker;
  readonly workflows: Workflows;
  readonly #deps: WorkflowDeps;
  readonly #process: SimProcess;

  constructor(world: World, name: string, deps: WorkflowDeps) {
    const random = world.random.split(`${name} ${world.nowMs}`);
    this.#deps = deps;
    this.#process = new SimProcess(0, world.time, random, 0);
    this.#process.start();
    const clock = this.#process.clock();
    this.workflows = new Workflows({ ...deps, send: (request) => this.#send(request) });
    this.client = new AssentClient(
      { endpoints: [CLUSTER_URL], totalTimeoutMs: 10_000, withoutReceipts: WITHOUT_RECEIPTS },
      {
        clock: { ...SYSTEM_CLOCK, ...clock, nowMs: () => world.nowMs },
        transport: (request) => this.#transport(request),
        random: () => random.next(),
        newRunId: () => `run-${random.int(2 ** 32)}`,
        hasGrpc: false,
      },
    );
    this.worker = this.client.worker({
      callback: CALLBACK_URL,
      workflows: [...this.workflows.all, ...SETTLEMENT_WORKFLOWS, ...PAYOUT_WORKFLOWS],
      verifyCallback: false,
      onError: (error, gid) => world.note('program.error', `${gid} ${String(error).slice(0, 200)}`),
    });
  }

  kill(): void {
    this.#process.kill();
    this.worker.halt();
  }

  async serve({ url }: SentRequest): Promise<ReceivedResponse> {
    if (!this.#process.alive) throw connectionRefused('the program is down');
    const { status, body } = await this.worker.serveCallback(url.searchParams);
    return textResponse(status, body);
  }

  /** A dead process sends and receives nothing. */
  #send(request: SentRequest): Promise<ReceivedResponse> {
    return new Promise((resolve) => {
      if (!this.#process.alive) return;
      const response = this.#deps.send(request);
      const settle = (): void => {
        if (this.#process.alive) resolve(response);
      };
      response.then(settle, settle);
    });
  }

  #transport(request: HttpRequest): Promise<HttpResponse> {
    const { method, url, body, signal, rawBytesMax } = request;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => reject(signal?.reason as Error);
      signal?.addEventListener('abort', abort);
      this.#send({
        from: 'program',
        method,
        url: new URL(url),
        headers: [...headersWith(request.headers)],
        body: body === undefined ? undefined : Buffer.from(body),
      })
        .finally(() => signal?.removeEventListener('abort', abort))
        .then(({ status, headers, body: bytes }) => {
          const raw = rawBytesMax === undefined ? undefined : rawPartsOf(headers, false);
          resolve({
            status,
            assentCode: headers['assent-code'],
            bytes,
            text: bytes.toString(),
            raw,
          });
        }, reject);
    });
  }
}
