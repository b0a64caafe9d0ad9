// Delivers the calls of one branch for `checkHandler`.

import { newGid } from '../client/index.ts';
import type { MemoryCluster } from './cluster.ts';
import { onCommits } from './explore/commits.ts';
import { connectionReset } from './messages.ts';
import type { HandlerCheck, HandlerFixture } from './types.ts';

export const OPS = {
  saga: { action: 'action', compensate: 'compensate' },
  tcc: { action: 'try', compensate: 'cancel' },
  workflow: { action: 'action', compensate: 'rollback' },
  msg: { action: 'action', compensate: 'compensate' },
};
const ATTEMPTS_MAX = 5;

export type Role = 'action' | 'compensate' | 'confirm';

interface Answer {
  readonly status: number;
  readonly body: string;
}

/** One call of the handler, with its own state and cluster. */
export class HandlerCall {
  readonly fixture: HandlerFixture;
  /** The moments at which the last delivery could have been made to fail. */
  moments: string[] = [];
  /** Of the last response to the action. */
  isRefused = false;
  /** The commit waits for the promise that it returns. */
  beforeCommit: (() => Promise<void> | undefined) | undefined;
  readonly #check: HandlerCheck;
  readonly #cluster: MemoryCluster;
  readonly #gid = newGid();

  constructor(check: HandlerCheck, cluster: MemoryCluster, fixture: HandlerFixture) {
    this.#check = check;
    this.#cluster = cluster;
    this.fixture = fixture;
  }

  withOtherGid(): HandlerCall {
    return new HandlerCall(this.#check, this.#cluster, this.fixture);
  }

  /** Delivers the call once. `failsAt` is an index into `moments`. */
  async send(role: Role, failsAt?: number): Promise<Answer> {
    const moments: string[] = [];
    this.moments = moments;
    const serve = (): Promise<Answer> =>
      onCommits(
        (commit, moment) => {
          commit.fails = moments.length === failsAt;
          if (moment === 'before') commit.delay = this.beforeCommit?.();
          moments.push(moment);
        },
        () => this.#deliver(role),
      );
    return await this.#cluster.runAs('the handler', serve);
  }

  async #deliver(role: Role): Promise<Answer> {
    const { pattern = 'saga', payload = null, headers } = this.#check;
    const target = this.fixture[role];
    const op = role === 'confirm' ? role : OPS[pattern][role];
    const query = { gid: this.#gid, trans_type: pattern, branch_id: '01', op };
    const json = JSON.stringify(payload);
    if (typeof target !== 'string') {
      if (typeof target?.serve === 'function') return await target.serve(query, JSON.parse(json));
      throw new TypeError(`the ${role} that setup returns must be a branchHandler or a URL`);
    }
    const url = new URL(target);
    for (const [name, value] of Object.entries(query)) url.searchParams.append(name, value);
    const delivered = this.#cluster.network.deliver({
      from: 'cluster',
      method: 'POST',
      url,
      headers: Object.entries({ 'content-type': 'application/json', ...headers }),
      body: Buffer.from(json),
    });
    const { status, body, thrown } = await this.#cluster.waitFor(delivered);
    return { status, body: thrown?.message ?? body.toString() };
  }

  /** Repeats the call until it has a result, as the cluster does. `failsAt` is for the first attempt. */
  async complete(role: Role, failsAt?: number): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const { status, body } = await this.send(role, attempt === 1 ? failsAt : undefined);
      if (role === 'action') this.isRefused = status === 409;
      if ((status >= 200 && status < 300) || (status === 409 && role === 'action')) return;
      if (attempt === ATTEMPTS_MAX)
        throw new Error(
          `the ${role} still responds with ${status} after ${attempt} attempts: ${body}`,
        );
      // Retry an injected failure at once, while the transactions that the handler began are open.
      if (attempt > 1 || failsAt === undefined) await this.#cluster.skip('1m');
    }
  }

  /** Delivers the action while providers do their work, but their responses are lost. */
  async sendDuringOutage(): Promise<void> {
    const { network } = this.#cluster;
    network.intercept = async (sent) => {
      const response = await network.deliver(sent);
      if (network.providerAt(sent.url) !== undefined) throw connectionReset();
      return response;
    };
    // A pending refusal outlasts the first error by itself.
    await this.send('action');
    await this.send('action');
    network.intercept = undefined;
  }
}
