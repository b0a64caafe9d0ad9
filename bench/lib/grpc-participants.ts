// Participants for load over gRPC: answer every branch call with OK and an empty message at once.
//
// Run as its own process: prints "listening PORT", serves until its standard input closes.

import type { AddressInfo } from 'node:net';
import { serviceServer } from './service-server.ts';

const server = serviceServer('grpc', {}, ({ respond }) => {
  respond('success');
  return undefined;
});
server.listen(0, '127.0.0.1', () => {
  console.log(`listening ${(server.address() as AddressInfo).port}`);
});
process.stdin.resume().on('end', () => process.exit(0));
