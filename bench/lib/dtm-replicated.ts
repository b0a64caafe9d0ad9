// dtm on a store that survives the loss of a machine, as Assent does: MariaDB with two replicas, of which
// one must acknowledge each commit (semi-synchronous replication). Redis would acknowledge before that.

import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { startMariaDb } from '../../test/sdk/databases/index.ts';
import type { SqlServer } from '../../test/sdk/databases/types.ts';
import { until } from '../../test/support/local-cluster.ts';
import { dtmMysqlSchema, MARIADB_OPTIONS, startDtmServer } from './dtm.ts';
import type { RunningSystem } from './systems.ts';

const PRIMARY = [
  '--log-bin=binlog',
  '--sync-binlog=1',
  '--rpl-semi-sync-master-enabled',
  '--rpl-semi-sync-master-wait-point=AFTER_SYNC',
  // After this timeout it would commit without a replica.
  '--rpl-semi-sync-master-timeout=3600000',
  '--skip-rpl-semi-sync-master-wait-no-slave',
];
/** A replica syncs only its relay log, which is all that a failover needs. */
const REPLICA = [
  '--rpl-semi-sync-slave-enabled',
  '--sync-relay-log=1',
  '--innodb-flush-log-at-trx-commit=2',
  '--replicate-wild-do-table=dtm.%',
];

async function run({ url }: SqlServer, sql: string): Promise<readonly RowDataPacket[]> {
  const db = await createConnection({ uri: url, multipleStatements: true });
  try {
    return (await db.query<RowDataPacket[]>(sql))[0];
  } finally {
    await db.end();
  }
}

export async function startDtmOnReplicas(): Promise<RunningSystem> {
  const servers: SqlServer[] = [];
  const stopStores = (): Promise<unknown> => Promise.all(servers.map((server) => server.stop()));
  const add = async (options: readonly string[]): Promise<SqlServer> => {
    const id = `--server-id=${servers.length + 1}`;
    const server = await startMariaDb([...MARIADB_OPTIONS, id, ...options]);
    if (server.kind === 'skipped') throw new Error(server.reason);
    servers.push(server);
    return server;
  };
  try {
    const primary = await add(PRIMARY);
    const { host, port, user, password } = primary;
    await run(primary, 'RESET MASTER');
    const source = `MASTER_HOST='${host}', MASTER_PORT=${port}, MASTER_USER='${user}', MASTER_PASSWORD='${password}'`;
    while (servers.length < 3)
      await run(await add(REPLICA), `CHANGE MASTER TO ${source}; START SLAVE`);
    await until('both replicas are connected', 60_000, async () => {
      const [row] = await run(primary, "SHOW STATUS LIKE 'Rpl_semi_sync_master_clients'");
      return row?.['Value'] === '2' ? true : undefined;
    });
    await run(primary, await dtmMysqlSchema());
    const store = { Driver: 'mysql', Host: host, Port: port, User: user, Password: password };
    const { url, grpcAddress, version, server } = await startDtmServer(store);
    const workers = [
      { role: 'server', pid: server.pid ?? 0 },
      ...servers.map((one) => ({ role: 'store', pid: one.process.pid ?? 0 })),
    ];
    return {
      version,
      target: () => Promise.resolve({ urls: [url], grpcAddresses: [grpcAddress], workers }),
      stop: () => server.stop().finally(stopStores),
    };
  } catch (error) {
    await stopStores();
    throw error;
  }
}
