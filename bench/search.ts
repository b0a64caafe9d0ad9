// The search by name and label among millions of finished transactions, through the API of a node.
//
//   npm run bench -- search                       10 million; about twelve minutes, and 10 GB of disk
//   npm run bench -- search --stored 1000000
//
// The sagas are generated as in bench/steady.ts, and restored from a backup.

import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { InputOf } from '../src/contract/index.ts';
import { draftOf, type Transaction } from '../src/engine/transaction/index.ts';
import { restoredNode } from '../test/support/restored-node.ts';
import { v1At } from '../test/support/v1.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { writeBackupOf } from './lib/stored-sagas.ts';

const { values } = parseArgs({
  options: {
    stored: { type: 'string', default: '10000000' },
    searches: { type: 'string', default: '200' },
  },
});

const COUNT = Number(values.stored);
/** Spread evenly over the history. */
const SAGAS_PER_CUSTOMER = 10;
const CUSTOMERS = Math.floor(COUNT / SAGAS_PER_CUSTOMER);
const LIMIT = 50;

type Filter = InputOf<'GET /v1/transactions'>;

const customer = (): string => `customer=c${randomInt(CUSTOMERS)}`;
const SEARCHES: readonly (readonly [what: string, filter: () => Filter, count: number])[] = [
  ['A label that ten have', () => ({ labels: [customer()] }), SAGAS_PER_CUSTOMER],
  ['A label that none has', () => ({ labels: [`${customer()}x`] }), 0],
  ['A label that a quarter have', () => ({ labels: [`region=r${randomInt(4)}`] }), LIMIT],
  [
    'The name of all, and a label that ten have',
    () => ({ name: 'checkout', labels: [customer()] }),
    SAGAS_PER_CUSTOMER,
  ],
  ['The name of all, and `failed`', () => ({ name: 'checkout', statuses: ['failed'] }), LIMIT],
];

/** One in 19 has failed. */
function labelled({ definition, state }: Transaction, number: number): Transaction {
  const labels = { customer: `c${number % CUSTOMERS}`, region: `r${number % 4}` };
  const options = { ...definition.options, extensions: { name: 'checkout', labels } };
  const draft = draftOf(state);
  if (number % 19 === 0) draft.status = 'failed';
  return { definition: { ...definition, options }, state: draft };
}

async function rowOf(url: string, [what, filter, count]: (typeof SEARCHES)[number]) {
  const timesMs: number[] = [];
  while (timesMs.length < Number(values.searches)) {
    const beganAt = performance.now();
    const page = await v1At(url)('GET /v1/transactions', { ...filter(), limit: LIMIT });
    timesMs.push(performance.now() - beganAt);
    if (page.transactions.length !== count || (page.next === null) !== count < LIMIT)
      throw new Error(`${what}: found ${page.transactions.length}, and next is ${page.next}`);
  }
  const [firstMs = 0] = timesMs;
  timesMs.sort((a, b) => a - b);
  const at = (share: number): number => timesMs[Math.ceil(share * (timesMs.length - 1))] ?? 0;
  const cells = [firstMs, at(0.5), at(0.99)].map((ms) => ms.toFixed(0));
  return `| ${what} | ${count} | ${cells.join(' | ')} |`;
}

async function measure(url: string): Promise<void> {
  await v1At(url)('POST /v1/quarantine/release');
  console.log('| Search | Found | First, ms | p50, ms | p99, ms |\n|---|--:|--:|--:|--:|');
  for (const search of SEARCHES) console.log(await rowOf(url, search));
}

const scratch = mkdtempSync(join(tmpdir(), 'assent-search-'));
try {
  const backup = join(scratch, 'backup');
  const firstExpiryMs = Date.now() + 12 * 3_600_000;
  const perSecond = COUNT / (12 * 3_600);
  const sagas = { count: CUSTOMERS * SAGAS_PER_CUSTOMER, perSecond, firstExpiryMs };
  await writeBackupOf(backup, { ...sagas, isLive: false, vary: labelled });
  const bytesEach = Math.round(statSync(backup).size / sagas.count);
  console.log(`${conditionsLine(conditions())}\n\n${sagas.count} sagas of ${bytesEach} bytes\n`);
  const cluster = await restoredNode(backup);
  await measure(cluster.node(1).url).finally(() => cluster.destroy());
} finally {
  rmSync(scratch, { recursive: true });
}
