// PostgreSQL, from Debian's postgresql or any other package that brings initdb and postgres. Prepared
// transactions are allowed: XA needs them, and the server's default forbids them.

import { execFileSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { freePort } from '../../support/free-ports.ts';
import {
  type Account,
  findBinary,
  runToEnd,
  ServerProcess,
  type Skipped,
  temporaryFolder,
  versionFolders,
} from './server-process.ts';
import type { SqlServer } from './types.ts';

const PACKAGES = '/usr/lib/postgresql';
const USER = 'assent';
const PASSWORD = 'assent';
const DATABASE = 'postgres';
const PREPARED_TRANSACTIONS_MAX = 100;

/** The account to run as: the server refuses to be root. */
function serverAccount(): Account | Skipped | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const numberOf = (flag: string) =>
    Number(execFileSync('id', [flag, 'postgres'], { stdio: ['ignore', 'pipe', 'ignore'] }));
  try {
    return { name: 'postgres', uid: numberOf('-u'), gid: numberOf('-g') };
  } catch {
    return { kind: 'skipped', reason: 'no user postgres, and PostgreSQL does not run as root' };
  }
}

async function answers(url: string): Promise<void> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  await client.end();
}

function findProgram(name: string): string | undefined {
  const folders = versionFolders(PACKAGES).map((version) => join(PACKAGES, version, 'bin'));
  return findBinary([name], ...folders);
}

async function serve(
  binary: string,
  directory: string,
  account: Account | undefined,
  overrides: readonly string[],
) {
  const port = await freePort();
  const settings = [
    `port=${port}`,
    'listen_addresses=127.0.0.1',
    'unix_socket_directories=',
    `max_prepared_transactions=${PREPARED_TRANSACTIONS_MAX}`,
    // A kill of the process loses nothing that was written; only a power loss would.
    'fsync=off',
    'shared_buffers=16MB',
    ...overrides,
  ];
  const url = `postgres://${USER}:${PASSWORD}@127.0.0.1:${port}/${DATABASE}`;
  const server = await ServerProcess.start({
    binary,
    parameters: ['-D', join(directory, 'data'), ...settings.flatMap((setting) => ['-c', setting])],
    port,
    directory,
    stopSignal: 'SIGINT',
    // SIGINT sends an error to every connection. pg's `pool.end()` resolves before its connections
    // have closed, so the pool would throw that error. SIGQUIT sends only a warning.
    discardSignal: 'SIGQUIT',
    account,
    // It accepts, and refuses, while it recovers.
    probe: () => answers(url),
  });
  return { port, url, server };
}

/** A streaming replica of a server that was started with the same `settings`. */
export async function startStandby(
  primary: SqlServer,
  settings: readonly string[],
): Promise<ServerProcess> {
  const account = serverAccount() as Account | undefined;
  const directory = await temporaryFolder('postgresql', account);
  const copy = ['-d', primary.url, '-D', join(directory, 'data'), '-R', '-N', '-c', 'fast'];
  await runToEnd(findProgram('pg_basebackup') ?? 'pg_basebackup', copy, account);
  return (await serve(findProgram('postgres') ?? 'postgres', directory, account, settings)).server;
}

/** `settings`, such as `fsync=on`, override those that suit tests. */
export async function startPostgreSql(
  settings: readonly string[] = [],
  initOptions: readonly string[] = [],
): Promise<SqlServer | Skipped> {
  const binary = findProgram('postgres');
  const initdb = findProgram('initdb');
  if (binary === undefined) return { kind: 'skipped', reason: 'no postgres' };
  if (initdb === undefined) return { kind: 'skipped', reason: 'no initdb' };
  const account = serverAccount();
  if (account !== undefined && 'kind' in account) return account;
  const directory = await temporaryFolder('postgresql', account);
  const data = join(directory, 'data');
  const passwordFile = join(directory, 'password');
  await writeFile(passwordFile, PASSWORD, { mode: 0o644 });
  const initParameters = [
    '-D',
    data,
    '-U',
    USER,
    `--pwfile=${passwordFile}`,
    '-A',
    'scram-sha-256',
    ...initOptions,
  ];
  await runToEnd(initdb, [...initParameters, '-E', 'UTF8', '--locale=C', '--no-sync'], account);
  const { port, url, server } = await serve(binary, directory, account, settings);
  return {
    kind: 'postgresql',
    host: '127.0.0.1',
    port,
    user: USER,
    password: PASSWORD,
    database: DATABASE,
    url,
    process: server,
    stop: () => server.stop(),
  };
}
