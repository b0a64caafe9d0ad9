// MySQL, from install-servers.sh: what Debian calls mysqld is MariaDB.

import { dirname, join } from 'node:path';
import { freePort } from '../../support/free-ports.ts';
import { createUser, DATABASE, PASSWORD, USER } from './mariadb.ts';
import {
  installedBinary,
  runToEnd,
  ServerProcess,
  type Skipped,
  temporaryFolder,
} from './server-process.ts';
import type { SqlServer } from './types.ts';

export async function startMySql(): Promise<SqlServer | Skipped> {
  const binary = installedBinary('mysql', 'mysqld');
  if (binary === undefined) return { kind: 'skipped', reason: 'no MySQL: see install-servers.sh' };
  const directory = await temporaryFolder('mysql');
  const socketPath = join(directory, 's.sock');
  const common = [
    '--no-defaults',
    `--basedir=${dirname(dirname(binary))}`,
    `--datadir=${join(directory, 'data')}`,
    '--innodb-buffer-pool-size=16M',
    '--innodb-redo-log-capacity=8M',
    ...(process.getuid?.() === 0 ? ['--user=root'] : []),
  ];
  await runToEnd(binary, [...common, '--initialize-insecure']);
  const port = await freePort();
  const server = await ServerProcess.start({
    binary,
    parameters: [
      ...common,
      `--socket=${socketPath}`,
      `--port=${port}`,
      '--bind-address=127.0.0.1',
      '--mysqlx=OFF',
      '--performance-schema=OFF',
      `--pid-file=${join(directory, 'pid')}`,
    ],
    port,
    directory,
    stopSignal: 'SIGTERM',
  });
  await createUser(socketPath, 'root');
  return {
    kind: 'mysql',
    host: '127.0.0.1',
    port,
    user: USER,
    password: PASSWORD,
    database: DATABASE,
    url: `mysql://${USER}:${PASSWORD}@127.0.0.1:${port}/${DATABASE}`,
    process: server,
    stop: () => server.stop(),
  };
}
