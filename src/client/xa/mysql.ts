// XA on MySQL and MariaDB, with `mysql2/promise`.
//
// Invariant: "unknown xid" means not prepared only if the database does not list the xid as
// prepared. A prepared transaction stays attached to its connection until the server notices the
// disconnect, and until then XA COMMIT from another connection gets the same error.
//
// Invariant: "OK" does not mean finished either. On a disconnect MariaDB releases the xid before
// InnoDB detaches the transaction. An XA COMMIT in between succeeds and commits nothing, and the
// branch is orphaned: prepared and locked, but not listed until the server restarts.

import {
  hasErrno,
  lastColumn,
  type MysqlConnection,
  type MysqlPool,
  type MysqlSession,
  openMysqlSession,
} from '../barrier/mysql.ts';
import { xaRow } from '../barrier/rules.ts';
import { insertIfAbsent } from '../barrier/sql-barrier.ts';
import { DEFAULT_TABLE } from '../barrier/table.ts';
import { FailureError, UsageError } from '../core/errors.ts';
import {
  checkOutcome,
  type XaBranchId,
  type XaOptions,
  type XaResource,
  xidOf,
} from './resource.ts';
import { copyMysqlPool, withSecondPhaseSession } from './spare-pool.ts';

const XID_BYTES_MAX = 64;
const UNKNOWN_XID = 1397;
const LOCK_WAIT_TIMEOUT = 1205;
const NO_TABLE_ACCESS = [1142, 1146];
/** Makes MariaDB detach the transaction within XA PREPARE. To MySQL this is a comment. */
const DETACH_ON_PREPARE = '/*M! SET pseudo_slave_mode = 1 */';
const ATTACHED_RETRIES = 20;
const ATTACHED_RETRY_MS = 25;
/**
 * A rollback may wait on the row lock of an action that then prepares. Only a retry of the rollback
 * can release that lock, so the wait must time out.
 */
const LOCK_WAIT_SECONDS = 2;
const SAVE_SETTINGS =
  'SET @assent_autocommit = @@autocommit, @assent_lock_wait = @@innodb_lock_wait_timeout';
const RESTORE_SETTINGS =
  'SET autocommit = @assent_autocommit, innodb_lock_wait_timeout = @assent_lock_wait';

/** Hexadecimal, so it needs no quoting. */
function xidLiteral(branch: XaBranchId): string {
  const bytes = Buffer.from(xidOf(branch));
  if (bytes.length > XID_BYTES_MAX) {
    const limit = `MySQL takes ${XID_BYTES_MAX} bytes of gid and branch id together`;
    throw new UsageError(`${limit}: "${xidOf(branch)}" has ${bytes.length}`);
  }
  return `X'${bytes.toString('hex')}'`;
}

export function mysqlXa<Connection extends MysqlConnection = MysqlConnection>(
  pool: MysqlPool<NoInfer<Connection>>,
  { table = DEFAULT_TABLE, secondPhasePool = pool }: XaOptions<MysqlPool<NoInfer<Connection>>> = {},
): XaResource<Connection> {
  const open = (from = pool) => openMysqlSession<Connection>(from, table);
  return {
    prepare: (branch, business) => prepare(open, branch, business),
    finish: (branch, decision) =>
      withSecondPhaseSession(secondPhasePool, copyMysqlPool, open, (session) =>
        finish(session, branch, decision),
      ),
  };
}

async function prepare<Connection extends MysqlConnection, T>(
  open: () => Promise<MysqlSession<Connection>>,
  branch: XaBranchId,
  business: (connection: Connection) => Promise<T>,
): Promise<T> {
  const xid = xidLiteral(branch);
  const session = await open();
  const { connection } = session;
  try {
    // A statement that is queued behind a deadlock's victim must not commit by itself.
    await connection.query('SET autocommit = 0');
    await connection.query(`XA START ${xid}`);
    if (!(await session.insert(xaRow(branch, 'action')))) {
      throw new FailureError(`the branch ${xidOf(branch)} was executed or rolled back before`);
    }
    const value = await session.runGuarded(business);
    await connection.query(DETACH_ON_PREPARE);
    await connection.query(`XA END ${xid}`);
    await connection.query(`XA PREPARE ${xid}`);
    return value;
  } finally {
    // Closing the connection detaches a prepared transaction, and rolls back an unprepared one.
    connection.destroy();
  }
}

async function finish<Connection extends MysqlConnection>(
  session: MysqlSession<Connection>,
  branch: XaBranchId,
  decision: 'commit' | 'rollback',
): Promise<void> {
  const { connection } = session;
  await connection.query(SAVE_SETTINGS);
  // Without autocommit, a connection cannot end the XA transaction of another.
  await connection.query(`SET autocommit = 1, innodb_lock_wait_timeout = ${LOCK_WAIT_SECONDS}`);
  const wasPrepared = await end(connection, branch, decision);
  // The rollback's barrier row blocks an action that arrives late.
  const reason = await (decision === 'rollback'
    ? insertIfAbsent(session, xaRow(branch, 'rollback'))
    : reasonAfterCommit(session, branch, wasPrepared)
  ).catch((error: unknown) => {
    throw hasErrno(error, LOCK_WAIT_TIMEOUT) ? stillLocked(branch, decision, error) : error;
  });
  // Another client may have prepared the branch without a row in this table.
  if (!wasPrepared || reason !== undefined) checkOutcome(branch, decision, reason);
  await connection.query(RESTORE_SETTINGS);
}

/** Returns false if the database has no such prepared transaction. */
async function end(
  connection: MysqlConnection,
  branch: XaBranchId,
  decision: 'commit' | 'rollback',
): Promise<boolean> {
  const statement = `XA ${decision === 'commit' ? 'COMMIT' : 'ROLLBACK'} ${xidLiteral(branch)}`;
  for (let tried = 1; ; tried += 1) {
    try {
      await connection.query(statement);
      return true;
    } catch (error) {
      if (!hasErrno(error, UNKNOWN_XID)) throw error;
      if (!(await stillPrepared(connection, xidOf(branch)))) return false;
      if (tried > ATTACHED_RETRIES) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, ATTACHED_RETRY_MS));
  }
}

/**
 * Reads the `reason` of the branch's barrier row: the op that inserted it. The read locks, because
 * the lock on that row is the only sign of an orphaned branch.
 */
async function reasonAfterCommit<Connection extends MysqlConnection>(
  session: MysqlSession<Connection>,
  branch: XaBranchId,
  wasPrepared: boolean,
): Promise<unknown> {
  await session.begin();
  const reason = await session
    .readLocking(xaRow(branch, 'action'), 'reason')
    .catch((error: unknown) => {
      if (wasPrepared && NO_TABLE_ACCESS.some((errno) => hasErrno(error, errno))) return undefined;
      throw error;
    });
  await session.rollback();
  return reason;
}

function stillLocked(branch: XaBranchId, decision: 'commit' | 'rollback', cause: unknown): Error {
  return new Error(
    `no ${decision} is possible yet: the XA branch ${xidOf(branch)} holds its locks but is not listed as prepared. Its action may still run. If this persists, restart the database, and the next retry finishes it. Do not apply the change manually`,
    { cause },
  );
}

async function stillPrepared(connection: MysqlConnection, xid: string): Promise<boolean> {
  try {
    return (await lastColumn(connection, 'XA RECOVER')).includes(xid);
  } catch (error) {
    if (await detachesOnPrepare(connection)) return false;
    throw new UsageError('XA needs the privilege XA_RECOVER_ADMIN: the xid is unknown here', error);
  }
}

/** From MySQL 8.0.29 a prepared transaction is detached, so "unknown xid" is reliable. */
async function detachesOnPrepare(connection: MysqlConnection): Promise<boolean> {
  try {
    return (await lastColumn(connection, 'SELECT @@xa_detach_on_prepare'))[0] === '1';
  } catch {
    // No such variable: an older MySQL, or MariaDB.
    return false;
  }
}
