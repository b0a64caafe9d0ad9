// An application process with the real client and worker, in virtual time. Its requests go through
// the real routes of a node. It can crash, and freeze for longer than its leases last.

import { SYSTEM_CLOCK } from '../../../src/client/clock.ts';
import type { HttpAnswer } from '../../../src/client/coordinator/http-answer.ts';
import type { HttpRequest } from '../../../src/client/coordinator/http-request.ts';
import {
  type Branch,
  branchFromQuery,
  DtmClient,
  FailureError,
  type Worker,
} from '../../../src/client/index.ts';
import {
  type TransactionRoutesOptions,
  transactionRoutes,
} from '../../../src/server/dtm/http/routes-transactions.ts';
import { TransactionBodyReader } from '../../../src/server/dtm/http/transaction-body.ts';
import { TransactionRequests } from '../../../src/server/dtm/transaction-requests.ts';
import type { Egress } from '../../../src/server/egress/index.ts';
import { Parameters as Query } from '../../../src/server/http/request-body.ts';
import type { ApiRequest, Route } from '../../../src/server/http/route.ts';
import { UNLIMITED } from '../../../src/server/listener/ticket.ts';
import { type Movement, plannedWorkflow } from '../../helpers/planned-workflow.ts';
import { type Answer, encodeMovement } from '../bank.ts';
import type { Prng } from '../prng.ts';
import type { ScenarioWorld } from '../scenario.ts';
import { InvariantViolated } from '../violation.ts';

const BANK = 'http://durable-bank/move';
const STATUSES = { success: 200, failure: 409, ongoing: 425, unknown: 500 };
const LIMITS = {
  rowsMax: 2_000,
  transactionBytesMax: 1e6,
  customDataBytesMax: 1e6,
  depthMax: 64,
  valuesMax: 1e5,
};
const EGRESS = { refusalOfText: () => undefined } as unknown as Egress;
const NEVER = new Promise<never>(() => undefined);

export class Program {
  readonly workflows;
  readonly client: DtmClient;
  readonly worker: Worker;
  readonly #world: ScenarioWorld;
  readonly #random: Prng;
  readonly #routes: readonly Route[];
  #frozenUntilMs = 0;
  isDead = false;

  constructor(world: ScenarioWorld, random: Prng) {
    this.#world = world;
    this.#random = random;
    const { time, hosts, client } = world;
    this.#routes = transactionRoutes({
      reader: new TransactionBodyReader(LIMITS, { cleansGids: true }),
      requests: new TransactionRequests(
        {
          defaults: client.defaults,
          operationTimeoutMs: 3_000,
          newKeySeed: () => `seed-${time.nowMs}`,
        },
        EGRESS,
      ),
    } as TransactionRoutesOptions);
    const services = {
      url: BANK,
      move: async (branch: Branch, movement: Movement) => {
        const { kind, detail } = await this.#callBank(branch, encodeMovement(movement));
        if (kind !== 'success') throw kind === 'failure' ? new FailureError() : new Error(detail);
      },
    };
    this.workflows = [plannedWorkflow(services), plannedWorkflow(services, 4_000)];
    const endpoints = random.shuffle(hosts).map(({ nodeId }) => `http://n${nodeId}`);
    const clock = {
      ...SYSTEM_CLOCK,
      nowMs: () => time.nowMs,
      wallMs: () => time.nowMs,
      after: (delayMs: number, fire: () => void) => {
        let isCancelled = false;
        time.after(delayMs, () => this.#enter(() => isCancelled || fire()));
        return () => {
          isCancelled = true;
        };
      },
    };
    this.client = new DtmClient(
      { endpoints, attemptTimeoutMs: 9_000, totalTimeoutMs: 12_000 },
      {
        clock,
        transport: (request) => this.#send(request),
        random: () => random.next(),
        newRunId: () => `run-${Math.floor(random.next() * 2 ** 48)}`,
        hasGrpc: false,
      },
    );
    this.worker = this.client.worker({
      callback: 'http://program/assent',
      workflows: this.workflows,
      verifyCallback: false,
      onError: (error, gid) => {
        if ((error as { code?: string }).code === 'UNAVAILABLE') return;
        world.fail(new InvariantViolated('DURABLE', `a run of ${gid} stops: ${String(error)}`));
      },
    });
  }

  crash(): void {
    this.isDead = true;
    this.worker.halt();
  }

  freeze(durationMs: number): void {
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, this.#world.time.nowMs + durationMs);
  }

  async serve(gid: string, name: string): Promise<Answer> {
    if (this.isDead) return { kind: 'unknown', detail: 'got no answer: connection refused' };
    await this.#awake();
    const query = { gid, op: name, branch_id: '00', trans_type: 'workflow' };
    const { status, body } = await this.worker.serveCallback(query);
    return {
      kind: status === 200 ? 'success' : status === 425 ? 'ongoing' : 'unknown',
      detail: body,
    };
  }

  /** Runs it when the process can. */
  #enter(run: () => void): void {
    const { time } = this.#world;
    const frozenMs = this.#frozenUntilMs - time.nowMs;
    if (frozenMs > 0) time.after(frozenMs, () => this.#enter(run));
    else if (!this.isDead) run();
  }

  #awake(): Promise<void> {
    return new Promise((resolve) => this.#enter(resolve));
  }

  #send(request: HttpRequest): Promise<HttpAnswer> {
    return new Promise((resolve, reject) => {
      request.signal?.addEventListener('abort', () => reject(request.signal?.reason as Error), {
        once: true,
      });
      const sent = request.url.startsWith(BANK) ? this.#toBank(request) : this.#toNode(request);
      sent.then(
        ({ status, text, code }) =>
          this.#enter(() => resolve({ status, text, assentCode: code, bytes: Buffer.from(text) })),
        (error: unknown) => this.#world.fail(error),
      );
    });
  }

  async #toBank({ url, body }: HttpRequest) {
    const { kind, detail } = await this.#callBank(branchFromQuery(url), body as Uint8Array);
    return { status: STATUSES[kind], text: detail, code: undefined };
  }

  async #callBank({ gid, branchId, op }: Branch, payload: Uint8Array): Promise<Answer> {
    const { participants } = this.#world;
    const work = { gid, branchId, op, payload };
    const answer = await participants.request(work, 2_500, () => participants.bank.serve(work));
    await this.#awake();
    return answer;
  }

  /** A request may be lost, lose its response, or arrive a second time much later. */
  async #toNode(request: HttpRequest) {
    const { client, participants } = this.#world;
    const happens = (probability: number) =>
      participants.faulty && this.#random.chance(probability);
    if (happens(0.03)) {
      const delayMs = this.#random.exponential(400);
      client
        .pause(delayMs)
        .then(() => this.#handle(request))
        .catch((error: unknown) => this.#world.fail(error));
    }
    await client.pause(this.#random.exponential(2));
    const answer = await this.#handle(request);
    await client.pause(this.#random.exponential(happens(0.05) ? 200 : 2));
    return happens(0.02) ? NEVER : answer;
  }

  async #handle({ url, body }: HttpRequest) {
    const { hostname, pathname, searchParams } = new URL(url);
    const coordinator = this.#world.hosts
      .find(({ nodeId }) => `n${nodeId}` === hostname)
      ?.coordinator();
    if (coordinator === undefined) return { status: 502, text: '', code: undefined };
    const { handle } = this.#routes.find(({ path }) => path === pathname)!;
    const parameters = new Query(Object.fromEntries(searchParams));
    const request: Partial<ApiRequest> = {
      coordinator,
      parameters,
      text: () => body as string,
      hold: () => undefined,
      ticket: UNLIMITED,
    };
    const { status, body: text, code } = await handle(request as ApiRequest);
    return { status, text: text as string, code };
  }
}
