// The cluster's public HTTP API, as an operator uses it.

import { CLUSTER_URL } from '../../../src/testing/messages.ts';
import type { Send } from './node.ts';
import type { Observations, Report } from './observations.ts';
import type { Plan } from './plans.ts';
import type { World } from './world.ts';

export interface Response<Body> {
  /** Undefined unless the request has succeeded. */
  readonly body?: Body;
  /** The cluster has certainly not executed it. */
  readonly refusal?: string;
}

type Failure = Pick<Report, 'outcome' | 'effects'>;

interface SagaView {
  readonly transaction:
    | (Failure & {
        readonly status: string;
        readonly rollback_reason?: string;
        readonly expired?: boolean;
      })
    | null;
}

interface WorkflowView {
  readonly status: string;
  readonly reason?: string;
  readonly failure?: Failure;
  readonly progress?: { readonly data: string; readonly version: number };
  readonly untaken_signals?: readonly { readonly count: number; readonly rejected: number }[];
}

const LATE = { to: 'latecomer' } as const;
const ENDINGS: Readonly<Record<string, Pick<Report, 'status' | 'outcome'>>> = {
  ALREADY_SUCCEEDED: { status: 'succeed' },
  ALREADY_ROLLED_BACK: { status: 'failed', outcome: 'none' },
  ALREADY_FAILED: { status: 'failed', outcome: 'unknown' },
};

export class Api {
  readonly #send: Send;
  readonly #observations: Observations;

  constructor(send: Send, observations: Observations) {
    this.#send = send;
    this.#observations = observations;
  }

  /** Repeats the request until it has an answer. Undefined: it was refused. */
  async demand<Body>(world: World, path: string, input?: object): Promise<Body | undefined> {
    for (;;) {
      const { body, refusal } = await this.request<Body>(path, input);
      if (body !== undefined || refusal !== undefined) return body;
      await world.sleep(500);
    }
  }

  /** A POST if it has an input. */
  async request<Body>(path: string, input?: object): Promise<Response<Body>> {
    const response = await this.#send({
      from: 'program',
      method: input === undefined ? 'GET' : 'POST',
      url: new URL(CLUSTER_URL + path),
      headers: [],
      body: input && Buffer.from(JSON.stringify(input)),
    }).catch(() => undefined);
    if (response === undefined || response.status > 500) return {};
    const text = response.body.toString();
    if (response.status === 200) return { body: JSON.parse(text) as Body };
    if (/BAD_REQUEST|internal error/.test(text)) throw new Error(`${path}: ${text}`);
    return { refusal: text.replace(/[\da-f-]{36}/g, 'KEY') };
  }

  /** Records what it reads. `absent`: there is no such transaction. Undefined: no response. */
  async statusOf({ gid, isSaga }: Plan): Promise<string | undefined> {
    const report = await (isSaga ? this.#saga(gid) : this.#workflow(gid));
    if (report === undefined || report === 'absent') return report;
    this.#observations.report({ to: 'client', ...report, gid });
    return report.status;
  }

  async #saga(gid: string) {
    const { body } = await this.request<SagaView>(`/api/dtmsvr/query?gid=${gid}`);
    if (body === undefined) return undefined;
    if (body.transaction === null) return 'absent';
    const { status, outcome, effects, rollback_reason: reason } = body.transaction;
    return { status, outcome, effects, reason, ...(body.transaction.expired === true && LATE) };
  }

  /** A long poll. Resolves with the version, or with undefined if there is no response. */
  async nextProgress(gid: string, after: number): Promise<number | undefined> {
    const { body } = await this.#query(gid, `&wait=true&progress_after=${after}`);
    return body && (body.progress?.version ?? 0);
  }

  async #query(gid: string, parameters = ''): Promise<Response<WorkflowView>> {
    const record = this.#observations.readsProgress();
    const path = `/api/dtmsvr/queryWorkflow?gid=${gid}${parameters}`;
    const response = await this.request<WorkflowView>(path);
    const { status, progress: { data = '-1', version = 0 } = {} } = response.body ?? {};
    if (status !== undefined) record({ gid, status, value: Number(data), version });
    return response;
  }

  async #workflow(gid: string) {
    const { body, refusal } = await this.#query(gid);
    if (refusal !== undefined) {
      const ending = ENDINGS[/ALREADY_\w+/.exec(refusal)?.[0] ?? ''];
      return ending === undefined ? 'absent' : { ...ending, ...LATE };
    }
    if (body === undefined) return undefined;
    const { status, reason, failure, untaken_signals: untaken = [] } = body;
    const untakenSignalCount = untaken.reduce((sum, { count }) => sum + count, 0);
    return {
      status,
      reason,
      outcome: failure?.outcome,
      effects: failure?.effects,
      untakenSignalCount,
    };
  }
}
