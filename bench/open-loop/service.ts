// A service that answers every call after 50 ms. Run as its own process with the protocol. Prints
// "listening PORT", and serves until its standard input closes.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { serviceServer } from '../lib/service-server.ts';
import { STEP_MS } from './steps.ts';

const server = serviceServer(process.argv[2] ?? 'http', {}, ({ respond }) => {
  setTimeout(respond, STEP_MS, 'success');
});
await once(server.listen({ host: '127.0.0.1', port: 0, backlog: 4_096 }), 'listening');
console.log(`listening ${(server.address() as AddressInfo).port}`);
process.stdin.resume().on('end', () => process.exit(0));
