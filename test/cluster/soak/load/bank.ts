// The service that all transfers call. It can be made slow or failing.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Server } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { branchHandler, FailureError, typed } from '../../../../src/client/index.ts';
import type { Prng } from '../../../simulation/prng.ts';
import { CALLER, type Site } from '../cluster/site.ts';
import type { Ledger, Leg } from './ledger.ts';
import { startService } from './service.ts';

/** Above `transactions.requestTimeoutMs`, so that some calls time out, and arrive after their retry. */
const SLOW_MS_MAX = 4000;

export class Bank {
  condition: 'healthy' | 'slow' | 'failing' = 'healthy';
  /** Of the last call that a node has signed. */
  signingKeyId: string | undefined;
  /** The gids of the schedule's runs that have called. */
  readonly scheduledRuns = new Set<string>();
  /** The steps of workflows that the slow bank is delaying now. */
  delayedStepCount = 0;
  readonly #ledger: Ledger;
  readonly #random: Prng;
  readonly #onProblem: (problem: string) => void;
  #server: Server | undefined;

  constructor(ledger: Ledger, random: Prng, onProblem: (problem: string) => void) {
    this.#ledger = ledger;
    this.#random = random;
    this.#onProblem = onProblem;
  }

  async start(site: Site): Promise<void> {
    const routes = {
      '/book': branchHandler(typed<Leg>(), async (branch, leg) => {
        if (this.condition === 'slow') {
          const count = branch.transactionType === 'workflow' && branch.op === 'action' ? 1 : 0;
          this.delayedStepCount += count;
          await sleep(this.#random.between(0, SLOW_MS_MAX));
          this.delayedStepCount -= count;
        }
        this.#maybeFail();
        if (!this.#ledger.book(branch, leg)) throw new FailureError('the account is closed');
        this.#maybeFail();
      }),
      '/tick': branchHandler(({ gid }) => void this.scheduledRuns.add(gid)),
      // The sender of a message that is prepared has always committed.
      '/check-back': branchHandler(() => this.#maybeFail()),
    };
    this.#server = await startService({
      url: site.bankUrl,
      folder: site.path(),
      caller: CALLER,
      routes,
      fallback: (_request, response) => response.writeHead(404).end(),
    });
    this.#server.on('request', (request, response) => this.#watchSignature(request, response));
  }

  dropConnections(): void {
    this.#server?.closeAllConnections();
  }

  close(): void {
    this.#server?.close().closeAllConnections();
  }

  #maybeFail(): void {
    if (this.condition === 'failing' && this.#random.chance(0.3)) throw new Error('out of order');
  }

  #watchSignature({ headers, url = '' }: IncomingMessage, response: ServerResponse): void {
    response.on('finish', () => {
      if (response.statusCode === 401) this.#onProblem(`the bank rejected the signature of ${url}`);
      if (response.statusCode !== 200) return;
      const [header = ''] = String(headers['assent-signature']).split('.');
      const { alg, kid } = JSON.parse(Buffer.from(header, 'base64url').toString()) as Record<
        string,
        string
      >;
      if (alg === 'HS256') this.signingKeyId = kid;
    });
  }
}
