// An open-loop load of transfers. Each is followed to its end, and then audited by the ledger.

import { setTimeout as sleep } from 'node:timers/promises';
import { type AssentClient, createClient, UnavailableError } from '../../../../src/client/index.ts';
import type { Prng } from '../../../simulation/prng.ts';
import { PORTS, type Site } from '../cluster/site.ts';
import { ACCOUNTS, type End, type Ledger, type Leg } from './ledger.ts';
import { AWAITED_SAGA, type Expectation, type Order, PATTERNS } from './transfers.ts';

const DECK = PATTERNS.flatMap((pattern) => Array.from({ length: pattern.weight }, () => pattern));
const REFUSED_SHARE = 0.1;
/** More would only open connections, whose TLS handshakes keep a busy host from ever catching up. */
const SENDING_MAX = 24;
const POLLING_MAX = 3;
const OPEN_MAX = 200;
const TRANSFER_MS_MAX = 300_000;
/** A client stays with a node that responds, so all would gather at the survivor. New ones spread out again. */
const TRANSFERS_PER_BATCH = 300;

export interface LoadOptions {
  readonly site: Site;
  readonly ledger: Ledger;
  readonly random: Prng;
  readonly perSecond: number;
  readonly onProblem: (problem: string) => void;
}

type Clients = Pick<Order, 'http' | 'grpc'>;

export class Load {
  /** The secret of the token. */
  token = '';
  /** Set once the upgrade is finalized. */
  isUpgraded = false;
  /** Ended transfers, by pattern and status. */
  readonly counts = new Map<string, number>();
  /** While it is set, it collects the latencies of sagas. */
  latenciesMs: number[] | undefined;
  /** When the newest of the sagas that were waited for with success was sent. */
  newestSentMs = 0;
  readonly #options: LoadOptions;
  /** When each open transfer was sent, the oldest first. */
  readonly #open = new Map<string, number>();
  /** Transfers that were due while too many were open. */
  skippedCount = 0;
  /** Each is the last query of a queue. */
  readonly #polls = Array<Promise<unknown>>(POLLING_MAX).fill(Promise.resolve());
  #sendingCount = 0;
  #sentCount = 0;
  #isStopped = false;

  constructor(options: LoadOptions) {
    this.#options = options;
  }

  get openCount(): number {
    return this.#open.size;
  }

  get endedCount(): number {
    return this.#sentCount - this.#open.size;
  }

  async run(): Promise<void> {
    while (!this.#isStopped) await this.#sendBatch();
  }

  /** Sends no more transfers. The open ones go on. */
  stop(): void {
    this.#isStopped = true;
  }

  checkOverdue(): void {
    const [oldest] = this.#open;
    if (oldest !== undefined && performance.now() - oldest[1] > TRANSFER_MS_MAX)
      this.#options.onProblem(`${oldest[0]} has not ended within ${TRANSFER_MS_MAX / 1000} s`);
  }

  /** `hosts`: in the order in which it tries them. */
  newClient(hosts: readonly string[], protocol: 'http' | 'grpc' = 'http'): AssentClient {
    const { site } = this.#options;
    // The bank asks for no certificate, but only this entry makes a client trust its CA.
    const clientCertificate = {
      certificatesFile: site.path('service.pem'),
      privateKeyFile: site.path('service-key.pem'),
      authoritiesFile: site.path('authority.pem'),
    };
    return createClient({
      protocol,
      endpoints: hosts.map(
        (host) => `${protocol === 'http' ? 'https://' : ''}${host}:${PORTS[protocol]}`,
      ),
      token: () => this.token,
      tls: { ca: site.read('authority.pem') },
      signingKeys: { file: site.path('worker-private-keys.json') },
      targets: [{ target: site.bankUrl, clientCertificate }],
      // An abort that fails leaves its TCC to the timeout.
      onHiddenError: () => undefined,
    });
  }

  async #sendBatch(): Promise<void> {
    const { site, perSecond } = this.#options;
    const clients = site.hosts.map((_host, at): Clients => {
      const hosts = [...site.hosts.slice(at), ...site.hosts.slice(0, at)];
      return { http: this.newClient(hosts), grpc: this.newClient(hosts, 'grpc') };
    });
    const transfers: Promise<void>[] = [];
    const startedMs = performance.now();
    for (let due = 1; due <= TRANSFERS_PER_BATCH && !this.#isStopped; due += 1) {
      if (this.#sendingCount >= SENDING_MAX || this.#open.size >= OPEN_MAX) this.skippedCount += 1;
      else transfers.push(this.#transfer(clients[due % clients.length]!));
      await sleep(Math.max(0, startedMs + (1000 * due) / perSecond - performance.now()));
    }
    void Promise.all(transfers).then(() => {
      for (const client of clients.flatMap(({ http, grpc }) => [http, grpc])) client.close();
    });
  }

  async #transfer(clients: Clients): Promise<void> {
    const { site, ledger, onProblem } = this.#options;
    const random = this.#options.random.split(String(++this.#sentCount));
    const pattern = random.pick(DECK.filter((one) => this.isUpgraded || one.needsUpgrade !== true));
    const gid = `${pattern.name}-${this.#sentCount}`;
    const cents = 1 + random.int(10_000);
    const leg = (sign: number, isRefused: boolean): Leg => ({
      transfer: gid,
      account: random.int(ACCOUNTS),
      cents: sign * cents,
      isRefused,
    });
    const debit = leg(-1, false);
    const credit = leg(1, pattern.canBeRefused && random.chance(REFUSED_SHARE));
    const [sentMs, latenciesMs] = [performance.now(), this.latenciesMs];
    ledger.open(gid, [debit, credit]);
    this.#open.set(gid, sentMs);
    try {
      this.#sendingCount += 1;
      const onError = (error: unknown): void => onProblem(`${gid}: ${String(error)}`);
      const expected = await pattern.send({
        gid,
        debit,
        credit,
        site,
        random,
        onError,
        ...clients,
      });
      this.#sendingCount -= 1;
      if (pattern === AWAITED_SAGA && expected === 'succeed') {
        latenciesMs?.push(performance.now() - sentMs);
        this.newestSentMs = Math.max(this.newestSentMs, sentMs);
      }
      const end = await this.#endOf(clients.http, gid, expected);
      if (expected !== 'any' && end !== expected)
        onProblem(`${gid} has the status ${end}, not ${expected}`);
      ledger.close(gid, end, performance.now());
      const key = `${pattern.name} ${end}`;
      this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
    } catch (error) {
      onProblem(`${gid}: ${String(error)}`);
    }
    this.#open.delete(gid);
  }

  async #endOf(client: AssentClient, gid: string, expected: Expectation): Promise<End> {
    const queue = this.#sentCount % POLLING_MAX;
    const query = () =>
      client.queryStatus(gid).catch((error: unknown) => {
        if (error instanceof UnavailableError) return 'unknown';
        throw error;
      });
    for (let pauseMs = 500; ; pauseMs = Math.min(2 * pauseMs, 4000)) {
      await sleep(pauseMs);
      const poll = this.#polls[queue]!.then(query, query);
      this.#polls[queue] = poll;
      const status = await poll;
      if (status === 'succeed' || status === 'failed') return status;
      if (status !== undefined) continue;
      if (expected === 'any') return 'failed';
      throw new Error('it was acknowledged, but the cluster does not have it');
    }
  }
}
