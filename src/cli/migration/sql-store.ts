// Reads and fences dtm's tables on MySQL and PostgreSQL, for a migration (store.ts).
//
// The marker says which Assent cluster the store is migrating to (pairing.ts). It is a row of dtm's
// table `kv`. Before dtm 1.17, which added that table, it gets a table of its own.

import type { StoreSettings } from './dtm-config.ts';
import type { Database, Row } from './sql-dialects.ts';
import {
  type DtmRecord,
  type DtmRow,
  type DtmStore,
  type DtmTopic,
  FENCE_STATUSES,
  type MarkerWriteMode,
  markerOf,
  PAGE,
  type StoredTransaction,
  type StoreMarker,
  type TransactionSummary,
  topicOf,
  withRows,
} from './store.ts';

/** MySQL's and PostgreSQL's codes for a table that does not exist. */
const NO_TABLE: readonly unknown[] = ['ER_NO_SUCH_TABLE', '42P01'];
const DUPLICATE: readonly unknown[] = ['ER_DUP_ENTRY', '23505'];
const MARKER_CATEGORY = 'assent';
const MARKER_TABLE = 'assent_kv';

function textOf(value: unknown): string {
  if (Buffer.isBuffer(value)) return value.toString();
  return typeof value === 'string' || typeof value === 'number' ? String(value) : '';
}

function placeholders(values: readonly unknown[]): string {
  return values.map(() => '?').join();
}

export class SqlStore implements DtmStore {
  readonly #db: Database;
  readonly #globals: string;
  readonly #branches: string;
  /** The name of dtm's transaction table, because several dtm deployments can share `kv`. */
  readonly #markerKey: string;

  constructor(db: Database, { globalTable, branchTable }: StoreSettings) {
    this.#db = db;
    this.#globals = db.table(globalTable);
    this.#branches = db.table(branchTable);
    this.#markerKey = globalTable.split('.').at(-1)?.toLowerCase() ?? '';
  }

  async readMarker(): Promise<StoreMarker | undefined> {
    const { json } = await this.#findMarker();
    return json === undefined ? undefined : markerOf(json);
  }

  async writeMarker(marker: StoreMarker, how: MarkerWriteMode): Promise<void> {
    const found = await this.#findMarker();
    const table = this.#db.table(found.table ?? MARKER_TABLE);
    const values = [JSON.stringify(marker), MARKER_CATEGORY, this.#markerKey];
    if (found.json !== undefined) {
      if (how === 'replace')
        await this.#db.query(`UPDATE ${table} SET v = ? WHERE cat = ? AND k = ?`, values);
      return;
    }
    if (found.table === undefined) {
      await this.#db.query(
        `CREATE TABLE IF NOT EXISTS ${table} (cat varchar(45), k varchar(128), v text, PRIMARY KEY (cat, k))`,
      );
    }
    try {
      await this.#db.query(`INSERT INTO ${table} (v, cat, k) VALUES (?, ?, ?)`, values);
    } catch (error) {
      if (!DUPLICATE.includes((error as NodeJS.ErrnoException).code)) throw error;
    }
  }

  /** Without a marker, `table` is where it would go. Undefined: neither table exists. */
  async #findMarker(): Promise<{ readonly table: string | undefined; readonly json?: string }> {
    let first: string | undefined;
    for (const table of ['kv', MARKER_TABLE]) {
      try {
        const [row] = await this.#db.query(
          `SELECT v FROM ${this.#db.table(table)} WHERE cat = ? AND k = ?`,
          [MARKER_CATEGORY, this.#markerKey],
        );
        if (row !== undefined) return { table, json: textOf(row['v']) };
        first ??= table;
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        // MySQL denies access to an absent table, if the user has rights only to dtm's.
        const isHidden = first !== undefined && code === 'ER_TABLEACCESS_DENIED_ERROR';
        if (!isHidden && !NO_TABLE.includes(code)) throw error;
      }
    }
    return { table: first };
  }

  #lastChangeMsOf({ finish_time, rollback_time, update_time, create_time }: Row): number {
    return this.#db.timeOf(finish_time ?? rollback_time ?? update_time ?? create_time) ?? 0;
  }

  /** Yields pages of transaction summaries, without their branches. */
  async *summaries(which: 'unfinished' | 'all'): AsyncGenerator<readonly TransactionSummary[]> {
    const statuses =
      which === 'all' ? [] : FENCE_STATUSES.flatMap(({ open, moving }) => [open, moving]);
    const sql = `SELECT id, gid, status, create_time, update_time, finish_time, rollback_time FROM ${this.#globals}
      WHERE id > ? ${which === 'all' ? '' : `AND status IN (${placeholders(statuses)})`} ORDER BY id LIMIT ${PAGE}`;
    for (let after = '-1'; ; ) {
      const rows = await this.#db.query(sql, [after, ...statuses]);
      yield rows.map((row) => ({
        gid: textOf(row['gid']),
        status: textOf(row['status']),
        updateMs: this.#lastChangeMsOf(row),
      }));
      if (rows.length < PAGE) return;
      after = textOf(rows.at(-1)?.['id']);
    }
  }

  async read(gids: readonly string[]): Promise<readonly StoredTransaction[]> {
    // Reads the status before the branches, because branches can still be added while it is
    // `prepared`.
    const globals = await this.#db.query(
      `SELECT * FROM ${this.#globals} WHERE gid IN (${placeholders(gids)})`,
      gids,
    );
    // Matches gids in SQL, so that the collation decides, as it does for dtm, whether a branch with
    // the gid ORDER1 belongs to the transaction order1.
    const branches = await this.#db.query(
      `SELECT g.id AS global_id, b.* FROM ${this.#globals} g JOIN ${this.#branches} b ON b.gid = g.gid
        WHERE g.gid IN (${placeholders(gids)}) ORDER BY b.id`,
      gids,
    );
    const rowsById = new Map(globals.map(({ id }) => [id, [] as Row[]]));
    for (const row of branches) rowsById.get(row['global_id'])?.push(row);
    return globals.map((row) => ({ record: this.#recordOf(row, rowsById.get(row['id']) ?? []) }));
  }

  #recordOf(row: Row, branches: readonly Row[]): DtmRecord {
    const db = this.#db;
    const updateMs = this.#lastChangeMsOf(row);
    const createMs = db.timeOf(row['create_time']) ?? updateMs;
    const head = {
      gid: textOf(row['gid']),
      type: textOf(row['trans_type']),
      status: textOf(row['status']),
      protocol: textOf(row['protocol']),
      queryPrepared: textOf(row['query_prepared']),
      customData: textOf(row['custom_data']),
      options: textOf(row['options']),
      extData: textOf(row['ext_data']),
      rollbackReason: textOf(row['rollback_reason']),
      result: textOf(row['result']),
      createMs,
      updateMs,
      nextMs: db.timeOf(row['next_cron_time']),
      intervalMs: 1_000 * Math.max(0, Number(row['next_cron_interval'] ?? 0)),
    };
    const rows = branches.map(
      ({ bin_data: bytes, ...branch }): DtmRow => ({
        branchId: textOf(branch['branch_id']),
        op: textOf(branch['op']),
        url: textOf(branch['url']),
        // Early versions of dtm used the column `data`.
        data: (Buffer.isBuffer(bytes) ? bytes : Buffer.from(textOf(branch['data']))).toString(
          'base64',
        ),
        status: textOf(branch['status']),
        createMs: db.timeOf(branch['create_time']) ?? createMs,
        finishMs: db.timeOf(branch['finish_time']),
      }),
    );
    return withRows(head, rows);
  }

  async statusOf(gid: string): Promise<string | undefined> {
    // No gid has a NUL, and PostgreSQL would refuse the query.
    if (gid.includes('\0')) return undefined;
    const [row] = await this.#db.query(`SELECT status FROM ${this.#globals} WHERE gid = ?`, [gid]);
    return row && textOf(row['status']);
  }

  async topics(): Promise<readonly DtmTopic[]> {
    try {
      const rows = await this.#db.query(
        `SELECT k, v FROM ${this.#db.table('kv')} WHERE cat = 'topics' ORDER BY id`,
      );
      return rows.map(({ k, v }) => topicOf(textOf(k), textOf(v)));
    } catch (error) {
      // The table `kv` came with dtm 1.17.
      if (NO_TABLE.includes((error as NodeJS.ErrnoException).code)) return [];
      throw error;
    }
  }

  /** Gives unfinished transactions a `moving-…` status, which dtm does not know and so ignores. */
  fence(): Promise<void> {
    return this.#change('open', 'moving');
  }

  /** Changes `moving-…` to `moved-…`, once the import is verified. */
  seal(): Promise<void> {
    return this.#change('moving', 'moved');
  }

  async #change(from: 'open' | 'moving', to: 'moving' | 'moved'): Promise<void> {
    const cases = FENCE_STATUSES.map((one) => `WHEN '${one[from]}' THEN '${one[to]}'`).join(' ');
    const old = FENCE_STATUSES.map((one) => `'${one[from]}'`).join();
    await this.#db.query(
      `UPDATE ${this.#globals} SET status = CASE status ${cases} END WHERE status IN (${old})`,
    );
  }

  close(): Promise<void> {
    return this.#db.close();
  }
}
