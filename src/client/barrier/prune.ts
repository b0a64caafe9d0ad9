// Deletes the barrier rows of transactions that the cluster no longer needs.
//
// Invariants
//   BN1. A gid counts as unknown only if the expected cluster, with a quorum and outside a
//        quarantine, has told a caller who may see every gid.
//   BN2. The rows of a gid go together, or a reused gid could run an action and skip its compensation.
//   BN3. The rows of an id stay while the cluster needs the attempt that has committed (outbox.ts).

import type { CallOptions } from '../coordinator/coordinator.ts';
import { type Duration, durationMs } from '../core/duration.ts';
import { UsageError } from '../core/errors.ts';
import { isJsonObject } from '../core/realms.ts';
import type { Barrier } from './barrier.ts';
import { literal, type PlainStatements } from './literals.ts';
import { attemptGidOf, IDENTITIES, isIncomplete } from './outbox.ts';
import { SqlTableBarrier } from './sql-barrier.ts';

export interface PruneOptions extends CallOptions {
  /** As in `GET /v1/members`. A restore changes it, so keep it in your configuration. */
  readonly clusterId: string;
  /** How long a repeated gid must still be recognized. At least a day. Default: 90 days. */
  readonly olderThan?: Duration;
  /** Ends the call after it has looked at this many gids. Default: the whole table. */
  readonly gidsMax?: number;
  /** The `next` of an earlier call. */
  readonly after?: string | undefined;
}

export interface PruneResult {
  readonly deletedRows: number;
  /** The gids that are old enough, but that the cluster still needs. */
  readonly keptGids: number;
  /** Where to go on, if `gidsMax` has ended the call. */
  readonly next: string | undefined;
}

/** Gets a route below /api/dtmsvr. */
type Get = (route: string) => Promise<Readonly<Record<string, unknown>>>;

interface Attempt {
  readonly id: string;
  readonly gid: string;
  /** Its row waits for a repair by hand. */
  readonly isIncomplete: boolean;
}

const DAY_MS = 86_400_000;
const BATCH_GIDS = 200;
const QUERIES_AT_ONCE = 8;

export async function pruneBarrier(
  barrier: Barrier<unknown>,
  get: Get,
  options: PruneOptions,
): Promise<PruneResult> {
  const { clusterId, olderThan = '90d', gidsMax = Number.MAX_SAFE_INTEGER, signal } = options;
  const ageMs = durationMs(olderThan, 'olderThan');
  if (!(barrier instanceof SqlTableBarrier))
    throw new UsageError('only a barrier on PostgreSQL, MySQL or MariaDB can be pruned');
  if (ageMs < DAY_MS) throw new UsageError(`olderThan must be at least a day, got ${olderThan}`);
  if (!Number.isSafeInteger(gidsMax) || gidsMax < 1)
    throw new UsageError(`gidsMax must be an integer from 1, got ${gidsMax}`);
  const seconds = Math.ceil(ageMs / 1000);
  await checkCluster(get, clusterId);
  let [deletedRows, keptGids, next] = [0, 0, options.after];
  for (let left = gidsMax; left > 0; left -= BATCH_GIDS) {
    signal?.throwIfAborted();
    const [count, after] = [Math.min(left, BATCH_GIDS), next ?? ''];
    const batch = await barrier.withTable((table) => readGids(table, after, count, seconds));
    const old = batch.filter(({ isOld }) => isOld).map(({ gid }) => gid);
    const attempts = await barrier.withTable((table) => readAttempts(table, old));
    const unneeded = await unneededOf(get, old, attempts);
    keptGids += old.length - unneeded.length;
    if (unneeded.length > 0) {
      await checkCluster(get, clusterId);
      deletedRows += await barrier.withTable((table) => deleteGids(table, unneeded, seconds));
    }
    if (batch.length < count) return { deletedRows, keptGids, next: undefined };
    next = batch.at(-1)?.gid;
  }
  return { deletedRows, keptGids, next };
}

/** BN1. */
async function checkCluster(get: Get, clusterId: string): Promise<void> {
  const { gidPrefix, permissions } = await get('../../v1/whoami');
  if (gidPrefix !== null || !Array.isArray(permissions) || !permissions.includes('txn:read')) {
    throw new UsageError(
      'pruning needs a token that sees every gid: one with the role viewer, and no gid prefix',
    );
  }
  const { clusterId: found } = await get('../../v1/members');
  if (typeof found !== 'string' || found !== clusterId) {
    throw new UsageError(
      `the cluster's id is ${String(found)}, not ${clusterId}. Another or a restored cluster does not know the transactions of these rows`,
    );
  }
  const { stale, cluster } = await get('../../v1/overview');
  if (stale !== false || !isJsonObject(cluster) || cluster['quarantined'] !== false) {
    throw new Error('the cluster is in quarantine or has no quorum, so nothing more was pruned');
  }
}

async function unneededOf(
  get: Get,
  gids: readonly string[],
  attempts: readonly Attempt[],
): Promise<string[]> {
  const responses = new Map<string, Promise<boolean>>();
  const isFree = async (gid: string): Promise<boolean> => {
    // A child's gid begins with its parent's, which could start it again.
    const parents = [...gid.matchAll(/(?<=.)~/gs)].map(({ index }) => gid.slice(0, index));
    const own = attempts.filter(({ id }) => id === gid);
    if (own.some((attempt) => attempt.isIncomplete)) return false;
    for (const one of [...parents, gid, ...own.map((attempt) => attempt.gid)]) {
      if (!responses.has(one)) responses.set(one, isNeeded(get, one));
      if (await responses.get(one)) return false;
    }
    return true;
  };
  const unneeded: string[] = [];
  for (let at = 0; at < gids.length; at += QUERIES_AT_ONCE) {
    const some = gids.slice(at, at + QUERIES_AT_ONCE);
    const areFree = await Promise.all(some.map(isFree));
    unneeded.push(...some.filter((_, index) => areFree[index]));
  }
  return unneeded;
}

/** A remembered gid cannot run again. If effects of it remain, its rows tell an operator which. */
async function isNeeded(get: Get, gid: string): Promise<boolean> {
  const { transaction } = await get(`query?gid=${encodeURIComponent(gid)}`);
  if (transaction === null) return false;
  if (!isJsonObject(transaction) || transaction['expired'] !== true) return true;
  return transaction['status'] !== 'succeed' && transaction['outcome'] !== 'none';
}

function hexOf({ dialect }: PlainStatements, column: string): string {
  return dialect === 'mysql'
    ? `LOWER(HEX(CONVERT(${column} USING utf8mb4)))`
    : `encode(convert_to(${column}, 'UTF8'), 'hex')`;
}

function partsOf(table: PlainStatements, seconds: number): { hexGid: string; isOld: string } {
  return {
    hexGid: hexOf(table, 'gid'),
    isOld: `create_time < now() - INTERVAL '${seconds}' SECOND`,
  };
}

/** Walks the unique index, which begins with the gid, so a whole run reads each row once. */
async function readGids(
  table: PlainStatements,
  after: string,
  count: number,
  seconds: number,
): Promise<{ readonly gid: string; readonly isOld: boolean }[]> {
  const { hexGid, isOld } = partsOf(table, seconds);
  const rows = await table.select(
    `SELECT CONCAT(MIN(CASE WHEN ${isOld} THEN 1 ELSE 0 END), MIN(${hexGid})) FROM ${table.name}` +
      ` WHERE gid > ${literal(table.dialect, after)} GROUP BY gid ORDER BY gid LIMIT ${count}`,
  );
  return rows.map((row) => ({
    gid: Buffer.from(row.slice(1), 'hex').toString(),
    isOld: row.startsWith('1'),
  }));
}

/** The attempts that the identity rows of these gids name (BN3). */
async function readAttempts(table: PlainStatements, gids: readonly string[]): Promise<Attempt[]> {
  if (gids.length === 0) return [];
  const list = (texts: readonly string[]) =>
    texts.map((text) => literal(table.dialect, text)).join();
  const rows = await table.select(
    `SELECT CONCAT(${hexOf(table, 'gid')}, '.', ${hexOf(table, 'reason')}) FROM ${table.name}` +
      ` WHERE gid IN (${list(gids)}) AND barrier_id IN (${list(Object.values(IDENTITIES))})`,
  );
  return rows.map((row) => {
    const [id = '', token = ''] = row.split('.').map((hex) => Buffer.from(hex, 'hex').toString());
    return { id, gid: attemptGidOf(id, token), isIncomplete: isIncomplete(token) };
  });
}

/** Also compares the bytes, because the collation may take a needed gid for one of these. */
function deleteGids(
  table: PlainStatements,
  gids: readonly string[],
  seconds: number,
): Promise<number> {
  const { hexGid, isOld } = partsOf(table, seconds);
  const literals = gids.map((gid) => literal(table.dialect, gid));
  const bytes = gids.map((gid) => `'${Buffer.from(gid).toString('hex')}'`);
  return table.execute(
    `DELETE FROM ${table.name} WHERE gid IN (${literals.join()}) AND ${hexGid} IN (${bytes.join()}) AND ${isOld}`,
  );
}
