// DBOS has no server but PostgreSQL.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { startDatabase } from './postgresql.ts';
import { pinnedVersion } from './python.ts';
import type { StartServers } from './servers.ts';

const PACKAGE = join(import.meta.dirname, 'peers/node_modules/@dbos-inc/dbos-sdk/package.json');

function dbosServers(libraryVersion: () => string): StartServers {
  return async (nodes, defer) => {
    const { primary, processes } = await startDatabase(nodes, defer);
    const { host, port, user, password, database } = primary;
    return {
      version: libraryVersion(),
      addresses: [`postgresql://${user}:${password}@${host}:${port}/${database}`],
      pids: processes.map(({ pid }) => pid ?? 0),
    };
  };
}

export const startDbos = dbosServers(
  () => (JSON.parse(readFileSync(PACKAGE, 'utf8')) as { readonly version: string }).version,
);
export const startDbosPython = dbosServers(() => pinnedVersion('dbos'));
