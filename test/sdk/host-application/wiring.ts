// The property that a function does the same as a handler and as an ordinary route: the same rows,
// the same hooks in the same order, and the same response.

import { randomUUID } from 'node:crypto';
import fc from 'fast-check';
import { expect, onTestFinished } from 'vitest';
import { type Barrier, branchHandler, FailureError, typed } from '../../../src/client/index.ts';
import type { SqlServer } from '../databases/index.ts';
import { type Ledger, openLedger } from '../databases/lib/ledger.ts';
import {
  FRAMEWORKS,
  LAYERS,
  type Layer,
  note,
  Requests,
  type Site,
  tenants,
} from './frameworks.ts';

/** A database library with its wiring, whose hooks call `note`. */
export interface Store<Tx> {
  readonly barrier: Barrier<Tx>;
  transaction(work: (tx: Tx) => Promise<unknown>): PromiseLike<unknown>;
  read(tx: Tx, id: number): Promise<number>;
  write(tx: Tx, id: number, balance: number): PromiseLike<unknown>;
  close(): PromiseLike<unknown>;
}

export interface Databases {
  readonly url: string;
  /** A replica that lags: its accounts are empty. */
  readonly replicaUrl: string;
  readonly ledger: Ledger;
}

interface Deposit {
  readonly tenant: number;
  readonly cents: number;
  /** `denied`: a middleware throws, so the function does not run. */
  readonly ending: 'returns' | 'refuses' | 'throws' | 'denied';
}

const STATUSES = { returns: 200, refuses: 409, throws: 500 };
const DEPOSITS = fc.array(
  fc.record<Deposit>({
    tenant: fc.integer({ min: 1, max: 2 }),
    cents: fc.integer({ min: 1, max: 99 }),
    ending: fc.constantFrom('returns', 'returns', 'returns', 'refuses', 'throws', 'denied'),
  }),
  { minLength: 4, maxLength: 8 },
);

export async function openDatabases(server: SqlServer): Promise<Databases> {
  const ledger = await openLedger(server, 2);
  await ledger.query('CREATE DATABASE replica');
  const replicaUrl = new URL('/replica', server.url).href;
  const replica = await openLedger({ ...server, url: replicaUrl, database: 'replica' }, 2);
  await replica.query('UPDATE account SET balance = 0');
  await replica.close();
  return { url: server.url, replicaUrl, ledger };
}

function siteOf<Tx>(store: Store<Tx>, layers: readonly Layer[]): Site {
  // It reads without a row lock, so only the middleware's lock keeps an update from being lost.
  const deposit = async (tx: Tx, { cents, ending }: Deposit): Promise<void> => {
    const id = tenants.getStore() ?? 1;
    note(`deposit for ${id}`);
    await store.write(tx, id, (await store.read(tx, id)) + cents);
    if (ending === 'refuses') throw new FailureError('over the limit');
    if (ending === 'throws') throw new Error('broken');
  };
  const respond = async (transacted: PromiseLike<unknown>, { cents }: Deposit) => {
    await transacted;
    note('committed');
    return { cents, tenant: tenants.getStore() ?? null };
  };
  return {
    layers,
    requests: new Requests(),
    route: (body) =>
      respond(
        store.transaction((tx) => deposit(tx, body as Deposit)),
        body as Deposit,
      ),
    handler: branchHandler(typed<Deposit>(), (branch, body) =>
      respond(
        store.barrier.call(branch, (tx) => deposit(tx, body)),
        body,
      ),
    ),
  };
}

async function send(url: string, { requests }: Site, deposit: Deposit) {
  const gid = randomUUID();
  const hooks = requests.hooksOf(gid);
  const response = await fetch(`${url}?gid=${gid}&trans_type=saga&branch_id=01&op=action`, {
    method: 'POST',
    body: JSON.stringify(deposit),
    headers: {
      'content-type': 'application/json',
      id: gid,
      tenant: String(deposit.tenant),
      ending: deposit.ending,
    },
  });
  const { status, headers } = response;
  const body: unknown = await response.json();
  return { status, body, hasReceipt: headers.has('assent-barrier'), hooks: await hooks };
}

async function sendAll(url: string, site: Site, deposits: readonly Deposit[], ledger: Ledger) {
  await ledger.query('UPDATE account SET balance = 100');
  const responses = [];
  for (const deposit of deposits) {
    const response = send(url, site, deposit);
    responses.push(response);
    if (!site.layers.includes('lock')) await response;
  }
  const all = await Promise.all(responses);
  return { responses: all, rows: await ledger.query('SELECT balance FROM account ORDER BY id') };
}

async function compare(origin: string, site: Site, deposits: Deposit[], ledger: Ledger) {
  const route = await sendAll(`${origin}/route`, site, deposits, ledger);
  const handler = await sendAll(`${origin}/handler`, site, deposits, ledger);
  expect(handler.rows).toEqual(route.rows);
  const paid = deposits.reduce((sum, one) => sum + (one.ending === 'returns' ? one.cents : 0), 200);
  expect(handler.rows.reduce((sum, { balance }) => sum + Number(balance), 0)).toBe(paid);
  for (const [at, { ending }] of deposits.entries()) {
    const ordinary = route.responses[at];
    // The application's error middleware never decides a handler's outcome.
    const own = ending !== 'denied' && {
      status: STATUSES[ending],
      hasReceipt: true,
      ...(ending !== 'returns' && { body: expect.anything() as unknown }),
    };
    expect(handler.responses[at]).toEqual({ ...ordinary, ...own });
  }
  return handler.responses.flatMap(({ hooks }) => hooks);
}

/** `ownHooks` are those of the store, which must have run. */
export async function checkWiring<Tx>(
  { ledger }: Databases,
  store: Store<Tx>,
  ownHooks: readonly string[],
): Promise<void> {
  onTestFinished(async () => {
    await store.close();
  });
  const seen = new Set<string>();
  for (const serve of FRAMEWORKS) {
    const property = fc.asyncProperty(
      fc.shuffledSubarray([...LAYERS], { minLength: 2 }),
      DEPOSITS,
      async (layers, deposits) => {
        const site = siteOf(store, layers);
        const { origin, close } = await serve(site);
        for (const hook of await compare(origin, site, deposits, ledger).finally(close))
          seen.add(hook);
      },
    );
    const numRuns = 3 * Number(process.env['HOST_ROUNDS'] ?? 1);
    await fc.assert(property, { numRuns, seed: Number(process.env['PROPERTY_SEED'] ?? 1) });
  }
  expect([...seen]).toEqual(expect.arrayContaining(['lock', 'deposit for 2', ...ownHooks]));
}
