// The program of cluster/load.sh: what clients notice while a command works on the cluster.
// Usage: load.ts 'URL URL' CALL_MS DIRECTORY COMMAND [ARGUMENT …]
//
// Each client is the TypeScript client with its default settings, and this program adds no retries.
// The bank's latency sets the rate. Clients never pause, so 64 transactions are always in flight.

import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { type AssentClient, createClient, RefusedError } from '../../src/client/index.ts';
import { audit, type Transfer } from './audit.ts';
import { Bank, bankServer } from './bank.ts';

const CLIENTS = 64;
const ACCOUNTS = 50;
/** Large enough that no account is overdrawn. */
const OPENING_BALANCE = 1_000_000_000;
/** This process is the bank as well. If a busy machine holds it up, that is no failure of the cluster. */
const CALL_TIMEOUT_SECONDS = 20;
const LIST_TIMEOUT_MS = 30_000;
const PROBLEMS_SHOWN_MAX = 20;

const [, , urls = '', callMs = '', directory = '', command = '', ...words] = process.argv;
const endpoints = urls.split(' ');
const prefix = `load-${Date.now().toString(36)}`;
const startedAt = performance.now();

const bank = new Bank(ACCOUNTS, OPENING_BALANCE);
const server = bankServer(bank, () => Math.random() * 2 * Number(callMs));
await once(server.listen(0, '127.0.0.1'), 'listening');
const bankUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

const transfers: Transfer[] = [];
const emptyTally = () => ({ answered: 0, failed: 0, longestMs: 0 });
const total = emptyTally();
let lately = emptyTally();

function log(line: string): void {
  console.log(`${((performance.now() - startedAt) / 1000).toFixed(1).padStart(6)} s  ${line}`);
}

function textOf({ answered, failed, longestMs }: typeof total): string {
  return `${answered} completed, ${failed} failed, longest wait ${Math.round(longestMs)} ms`;
}

async function send(
  client: AssentClient,
  transfer: Omit<Transfer, 'told'>,
): Promise<Transfer['told']> {
  const { gid, from, to, amount } = transfer;
  const step = (op: string, account: string) => ({
    action: `${bankUrl}/${op}`,
    compensate: `${bankUrl}/${op}Undo`,
    payload: { account, amount },
  });
  const saga = client.saga({ gid, waitResult: true, requestTimeoutSeconds: CALL_TIMEOUT_SECONDS });
  try {
    await saga.add(step('out', from)).add(step('in', to)).submit();
    return 'succeed';
  } catch (error) {
    if (to === 'nobody' && error instanceof RefusedError && error.outcome === 'none')
      return 'failed';
    if (total.failed < PROBLEMS_SHOWN_MAX) log(`FAILED: ${gid}: ${String(error)}`);
    return undefined;
  }
}

async function runClient(number: number, end: AbortSignal): Promise<void> {
  const client = createClient({
    endpoints: number % 2 === 0 ? endpoints : endpoints.toReversed(),
  });
  const anyAccount = () => `a${1 + randomInt(ACCOUNTS)}`;
  for (let i = 0; !end.aborted; i += 1) {
    const transfer = {
      gid: `${prefix}-${number}-${i}`,
      from: anyAccount(),
      // One in ten goes to an account that does not exist: its first step must be undone.
      to: randomInt(10) === 0 ? 'nobody' : anyAccount(),
      amount: 1 + randomInt(500),
    };
    const sentAt = performance.now();
    const told = await send(client, transfer);
    transfers.push({ ...transfer, told });
    for (const tally of [total, lately]) {
      tally[told === undefined ? 'failed' : 'answered'] += 1;
      tally.longestMs = Math.max(tally.longestMs, performance.now() - sentAt);
    }
  }
}

/** What went wrong with it, if anything. What it prints becomes a part of the log. */
function runCommand(): Promise<readonly string[]> {
  const child = spawn(command, words, { cwd: directory, stdio: ['inherit', 'pipe', 'pipe'] });
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on('line', (line) => log(`> ${line}`));
  }
  return once(child, 'close').then(
    ([code, signal]: unknown[]) =>
      code === 0 ? [] : [`${command} ended with ${String(code ?? signal)}`],
    (error: unknown) => [`${command} could not be run: ${String(error)}`],
  );
}

async function statusesAt(endpoint: string): Promise<ReadonlyMap<string, string>> {
  const statuses = new Map<string, string>();
  let position = '';
  do {
    const url = `${endpoint}/api/dtmsvr/all?limit=1000&position=${encodeURIComponent(position)}`;
    const response = await fetch(url, { signal: AbortSignal.timeout(LIST_TIMEOUT_MS) });
    if (!response.ok) throw new Error(await response.text());
    const page = (await response.json()) as {
      readonly transactions: readonly { readonly gid: string; readonly status: string }[];
      readonly next_position: string;
    };
    for (const { gid, status } of page.transactions) {
      if (gid.startsWith(prefix)) statuses.set(gid, status);
    }
    position = page.next_position;
  } while (position !== '' && statuses.size < transfers.length);
  return statuses;
}

/** The command may have removed one of the endpoints. */
async function auditAtEachEndpoint(): Promise<readonly string[]> {
  const found: (readonly string[])[] = [];
  const auditAt = async (endpoint: string): Promise<void> => {
    log(`checking ${transfers.length} transfers at ${endpoint}`);
    try {
      const statuses = await statusesAt(endpoint);
      const { balances } = bank.ledger();
      found.push(audit(transfers, { statuses, balances, openingBalance: OPENING_BALANCE }));
    } catch (error) {
      log(`${endpoint} failed to list transactions: ${String(error)}`);
    }
  };
  await Promise.all(endpoints.map(auditAt));
  return found.length === 0 ? ['the transfers could not be checked'] : [...new Set(found.flat())];
}

log(`${CLIENTS} clients send transfers to ${endpoints.join(' and ')}`);
const ticker = setInterval(() => {
  log(textOf(lately));
  lately = emptyTally();
}, 1000);
const end = new AbortController();
const clients = Array.from({ length: CLIENTS }, (_, number) => runClient(number, end.signal));
const commandProblems = await runCommand();
end.abort();
await Promise.all(clients);
clearInterval(ticker);

const wrong = await auditAtEachEndpoint();
const problems = [...commandProblems, ...wrong];
log(`in all: ${textOf(total)}`);
if (wrong.length === 0) log('no transfer is lost or doubled, and every account is correct');
for (const problem of problems.slice(0, PROBLEMS_SHOWN_MAX)) log(`WRONG: ${problem}`);
process.exitCode = problems.length === 0 && total.failed === 0 ? 0 : 1;
server.close();
server.closeAllConnections();
