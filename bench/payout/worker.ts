// The program of bench/payout/run.ts. Its arguments are its port and the nodes' URLs.

import { createServer } from 'node:http';
import { createClient } from '../../src/client/index.ts';
import { payout, paySeller } from './workflows.ts';

const [port, ...endpoints] = process.argv.slice(2);
const worker = createClient({ endpoints }).worker({
  callback: `http://127.0.0.1:${port}/`,
  workflows: [payout, paySeller],
  onError: (error, gid) => console.error(`${gid}: ${String(error)}`),
});
createServer((request, response) => {
  void worker
    .serveCallback(request.url ?? '')
    .then(({ status, body }) => response.writeHead(status).end(body));
}).listen(Number(port), '127.0.0.1');
