// A service whose behaviour the last part of the path chooses:
//
//   After200           responds after so many milliseconds
//   Hang               never responds
//   Refuse100, Stall100   as After100, but all calls that run while more than CONCURRENCY_MAX do get
//                      503 at their end, or hang until their caller gives up
//   Busy10After200, Lost10After200   as After200, but at any load a random 10 % get 503 at once, or hang
//
// The calls of one account always get 429.
//
// Run as its own process with a protocol, a certificate file, a key file and a port for its counts. Prints
// "listening PORT", and serves until its standard input closes.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { seededRandom } from '../../test/support/scheduler-clock.ts';
import { type ServiceCall, serviceServer } from '../lib/service-server.ts';
import { CONCURRENCY_MAX, OVER_QUOTA } from './service-counts.ts';

const [protocol = '', certificate = '', key = '', countsPort] = process.argv.slice(2);
const counts = { callCount: 0, successCount: 0, runningMax: 0 };
let runningCount = 0;
/** How often a call has begun above the limit. */
let overloadCount = 0;

const random = seededRandom(1);

function handle(call: ServiceCall): (() => void) | undefined {
  const [, fault, percent = 0] = /(Busy|Lost)(\d+)/.exec(call.path) ?? [];
  if (call.field('gid').startsWith(OVER_QUOTA)) call.respond('rateLimited');
  else if (100 * random.next() >= Number(percent)) return work(call);
  else if (fault === 'Busy') call.respond('unavailable');
  return undefined;
}

function work({ path, respond }: ServiceCall): () => void {
  const [, kind, afterMs] = /([A-Z][a-z]+)(\d*)$/.exec(path) ?? [];
  const overloadsBefore = overloadCount;
  runningCount += 1;
  if (runningCount > CONCURRENCY_MAX) overloadCount += 1;
  counts.callCount += 1;
  counts.runningMax = Math.max(counts.runningMax, runningCount);
  let isRunning = true;
  const leave = (): void => {
    if (isRunning) runningCount -= 1;
    isRunning = false;
  };
  const end = (): void => {
    const hasFailed = kind !== 'After' && overloadCount > overloadsBefore;
    if (!isRunning || (hasFailed && kind === 'Stall')) return;
    leave();
    if (!hasFailed) counts.successCount += 1;
    respond(hasFailed ? 'unavailable' : 'success');
  };
  if (afterMs === '0') end();
  else if (kind !== 'Hang') setTimeout(end, Number(afterMs));
  return leave;
}

const tls = { cert: readFileSync(certificate), key: readFileSync(key) };
const server = serviceServer(protocol, tls, handle);
await once(server.listen({ host: '127.0.0.1', port: 0, backlog: 4_096 }), 'listening');
const reporter = createServer((_request, response) => response.end(JSON.stringify(counts)));
await once(reporter.listen(Number(countsPort), '127.0.0.1'), 'listening');
console.log(`listening ${(server.address() as AddressInfo).port}`);
process.stdin.resume().on('end', () => process.exit(0));
