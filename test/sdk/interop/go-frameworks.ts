// Serves branches with the gRPC servers of go-zero and Kratos. Needs a build, Go and PostgreSQL.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { startPostgreSql } from '../databases/index.ts';

const server = await startPostgreSql();
if (server.kind === 'skipped') throw new Error(server.reason);
try {
  const child = spawn('go', ['test', '-count=1', './...', ...process.argv.slice(2)], {
    cwd: join(import.meta.dirname, 'go-frameworks'),
    stdio: 'inherit',
    env: {
      ...process.env,
      GOFLAGS: '-mod=readonly -buildvcs=false',
      GOWORK: 'off',
      ASSENT_NODE: join(import.meta.dirname, '../../../dist/server/assent-node.cjs'),
      DATABASE_URL: server.url,
    },
  });
  const [status] = (await once(child, 'exit')) as [number | null];
  if (status !== 0) process.exitCode = 1;
} finally {
  await server.stop();
}
