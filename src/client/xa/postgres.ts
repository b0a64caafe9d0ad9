// XA on PostgreSQL, with `pg`: prepared transactions. The server needs max_prepared_transactions > 0.

import {
  ignoreErrorEvents,
  openPostgresSession,
  type PgConnection,
  type PgPool,
  type PostgresSession,
} from '../barrier/postgres.ts';
import { type BarrierRow, endedEarlyError, xaRow } from '../barrier/rules.ts';
import { committedReason, rollBackAfter } from '../barrier/sql-barrier.ts';
import { DEFAULT_TABLE } from '../barrier/table.ts';
import { CommitUnknownError, FailureError, UsageError } from '../core/errors.ts';
import { isError } from '../core/realms.ts';
import {
  checkOutcome,
  type XaBranchId,
  type XaOptions,
  type XaResource,
  xidOf,
} from './resource.ts';
import { copyPostgresPool, withSecondPhaseSession } from './spare-pool.ts';

const XID_BYTES_MAX = 199;
const UNDEFINED_OBJECT = '42704';
/**
 * Bounds the wait for a barrier row's lock. Waiters hold pool connections that the second phase
 * needs to release the lock, so they must time out. They are retried.
 */
const LOCK_TIMEOUT = '2s';

function xidLiteral(branch: XaBranchId): string {
  const xid = xidOf(branch);
  if (Buffer.byteLength(xid) > XID_BYTES_MAX) {
    throw new UsageError(`PostgreSQL takes xids of ${XID_BYTES_MAX} bytes: "${xid}" is longer`);
  }
  // E'' has the same meaning whatever standard_conforming_strings says.
  return `E'${xid.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
}

function isUnknownXid(error: unknown): boolean {
  return isError(error) && 'code' in error && error.code === UNDEFINED_OBJECT;
}

export function postgresXa<Connection extends PgConnection = PgConnection>(
  pool: PgPool<NoInfer<Connection>>,
  { table = DEFAULT_TABLE, secondPhasePool = pool }: XaOptions<PgPool<NoInfer<Connection>>> = {},
): XaResource<Connection> {
  ignoreErrorEvents(pool);
  ignoreErrorEvents(secondPhasePool);
  const open = (from = pool) => openPostgresSession<Connection>(from, table);
  return {
    prepare: (branch, business) => prepare(open, branch, business),
    finish: (branch, decision) =>
      withSecondPhaseSession(secondPhasePool, copyPostgresPool, open, (session) =>
        finish(session, branch, decision),
      ),
  };
}

async function prepare<Connection extends PgConnection, T>(
  open: () => Promise<PostgresSession<Connection>>,
  branch: XaBranchId,
  handler: (connection: Connection) => Promise<T>,
): Promise<T> {
  const xid = xidLiteral(branch);
  const session = await open();
  const { connection } = session;
  let broken = true;
  try {
    await session.begin();
    try {
      if (!(await insertWithLockTimeout(session, xaRow(branch, 'action')))) {
        throw new FailureError(`the branch ${xidOf(branch)} was executed or rolled back before`);
      }
      const value = await session.runGuarded(handler);
      if (!(await session.isStillOpen())) throw endedEarlyError();
      const { command } = await connection.query(`PREPARE TRANSACTION ${xid}`);
      // As with COMMIT, a swallowed statement error turns this into a rollback.
      if (command === 'ROLLBACK') throw new CommitUnknownError('PostgreSQL did not prepare');
      broken = false;
      return value;
    } catch (error) {
      broken = !(await rollBackAfter(session, error));
      throw error;
    }
  } finally {
    session.release(broken);
  }
}

async function finish<Connection extends PgConnection>(
  session: PostgresSession<Connection>,
  branch: XaBranchId,
  decision: 'commit' | 'rollback',
): Promise<void> {
  const { connection } = session;
  const verb = decision === 'commit' ? 'COMMIT' : 'ROLLBACK';
  const wasPrepared = await connection.query(`${verb} PREPARED ${xidLiteral(branch)}`).then(
    () => true,
    (error: unknown) => {
      if (!isUnknownXid(error)) throw error;
      return false;
    },
  );
  if (decision === 'rollback') await blockLateAction(session, branch);
  if (!wasPrepared) {
    checkOutcome(branch, decision, await committedReason(session, xaRow(branch, 'action')));
  }
}

/** Inserts the barrier row. The lock timeout applies only to this statement, not the handler's. */
async function insertWithLockTimeout<Connection extends PgConnection>(
  session: PostgresSession<Connection>,
  row: BarrierRow,
): Promise<boolean> {
  const { connection } = session;
  const { rows } = await connection.query("SELECT current_setting('lock_timeout') AS own");
  const setLockTimeout = (value: unknown) =>
    connection.query("SELECT set_config('lock_timeout', $1, true)", [value]);
  await setLockTimeout(LOCK_TIMEOUT);
  const inserted = await session.insert(row);
  await setLockTimeout(rows[0]?.['own']);
  return inserted;
}

/** Inserts the rollback's barrier row, which blocks an action that arrives late. */
async function blockLateAction<Connection extends PgConnection>(
  session: PostgresSession<Connection>,
  branch: XaBranchId,
): Promise<void> {
  await session.begin();
  await session.connection.query(`SET LOCAL lock_timeout = '${LOCK_TIMEOUT}'`);
  await session.insert(xaRow(branch, 'rollback'));
  await session.commit();
}
