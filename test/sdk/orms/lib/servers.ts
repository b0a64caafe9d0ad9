// The database servers on which each ORM's barrier is tested.

import { startMariaDb, startMeasuredPostgreSql, startMySql } from '../../databases/index.ts';

export const SERVERS = Object.entries({
  PostgreSQL: startMeasuredPostgreSql,
  MariaDB: startMariaDb,
  MySQL: startMySql,
});
