// The program that runs the workflows. Its arguments: its URL, the folder of `assent init`, its token's name, and the
// nodes' URLs. It also serves a request that shows how fast the host is without any node.

import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { createClient } from '../../../../src/client/index.ts';
import { startService } from './service.ts';
import { creditWorkflow, trackedTransferWorkflow, transferWorkflow } from './workflows.ts';

const [url = '', folder = '', caller = '', ...endpoints] = process.argv.slice(2);
const client = createClient({
  endpoints,
  attemptTimeoutMs: 4000,
  token: () => readFileSync(join(folder, 'service-token'), 'utf8'),
  signingKeys: { file: join(folder, 'worker-private-keys.json') },
});
const worker = client.worker({
  callback: `${url}/callback`,
  workflows: [transferWorkflow, trackedTransferWorkflow, creditWorkflow],
  onError: (error, gid) => console.log(`${new Date().toISOString()} ${gid}: ${String(error)}`),
});
const scratch = await open(join(folder, 'reference'), 'w');

await startService({
  url,
  folder,
  caller,
  routes: { '/callback': worker },
  // Like a commit, it waits for the scheduler and the disk.
  fallback: (_request, response) =>
    void scratch
      .write(String(Date.now()), 0)
      .then(() => scratch.datasync())
      .then(() => response.end()),
});
