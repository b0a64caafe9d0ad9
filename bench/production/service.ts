// Serves every service of the profile, each on a port of its own, as cheaply as Node can.
//
// Run as its own process with a folder of certificates and `protocol:port` for each service. Prints
// "listening 0", and serves until its standard input closes.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ServiceCall, serviceServer } from '../lib/service-server.ts';
import { replyTo } from './saga-plan.ts';

const [certificates = '', ...services] = process.argv.slice(2);
const read = (name: string): Buffer => readFileSync(join(certificates, name));
const tls = { cert: read('api.pem'), key: read('api-key.pem') };

function handle({ field, respond }: ServiceCall): undefined {
  const { afterMs, refuses } = replyTo(field('gid'), field('branch_id'), field('op'));
  setTimeout(() => respond(refuses ? 'failure' : 'success'), afterMs);
}

for (const service of services) {
  const [protocol = '', port] = service.split(':');
  const options = { host: '127.0.0.1', port: Number(port), backlog: 4_096 };
  await once(serviceServer(protocol, tls, handle).listen(options), 'listening');
}
console.log('listening 0');
process.stdin.resume().on('end', () => process.exit(0));
