// A worker for payout-workflow.ts. It sends its port. Arguments: endpoints, callback.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createClient } from '../../../../src/client/index.ts';
import { payout } from './payout-workflow.ts';

const [endpoints = '', callback = ''] = process.argv.slice(2);
const client = createClient({ endpoints: endpoints.split(',') });
const worker = client.worker({ callback, workflows: [payout] });
const server = createServer((request, response) => {
  void worker
    .serveCallback(request.url ?? '')
    .then(({ status, headers, body }) => response.writeHead(status, headers).end(body));
});
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
process.on('disconnect', () => process.exit());
