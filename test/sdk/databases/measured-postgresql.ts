// PostgreSQL with an English collation, as hosted services have, and with two functions by which a
// test in any language sees whether a barrier uses its index:
//
//   SELECT fill_barrier()    makes the table large, and resets the statistics
//   SELECT barrier_scans()   returns the statements since then that have read much of the table or
//                            of its index, or '' if there are none, and deletes the added rows

import pg from 'pg';
import { startPostgreSql } from './postgresql.ts';

/** The table and its unique index then have more than 250 pages each. */
const ROWS = 15_000;
/** A connection's first statement also reads the catalog. */
const PAGES_MAX = 150;

const FUNCTIONS = `
  CREATE EXTENSION pg_stat_statements;
  CREATE FUNCTION fill_barrier() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO dtm_barrier.barrier (trans_type, gid, branch_id, op, barrier_id, reason)
      SELECT 'filler', repeat(md5(n::text), 3), '01', 'action', '01', 'action' FROM generate_series(1, ${ROWS}) n;
    ANALYZE dtm_barrier.barrier;
    PERFORM pg_stat_statements_reset();
  END $$;
  CREATE FUNCTION barrier_scans() RETURNS text LANGUAGE plpgsql AS $$ DECLARE scans text; BEGIN
    SELECT string_agg(CASE WHEN shared_blks_hit + shared_blks_read > ${PAGES_MAX} * calls THEN query || '; ' ELSE '' END, '')
      INTO scans FROM pg_stat_statements WHERE query LIKE '%dtm_barrier%' AND query !~* '^(create|do) ';
    DELETE FROM dtm_barrier.barrier WHERE trans_type = 'filler';
    RETURN coalesce(scans, 'no statement has used the table');
  END $$`;

export async function startMeasuredPostgreSql(): ReturnType<typeof startPostgreSql> {
  const server = await startPostgreSql(
    ['shared_preload_libraries=pg_stat_statements'],
    ['--locale-provider=icu', '--icu-locale=en-US'],
  );
  if (server.kind === 'skipped') return server;
  const client = new pg.Client({ connectionString: server.url });
  try {
    await client.connect();
    await client.query(FUNCTIONS).finally(() => client.end());
    return server;
  } catch (error) {
    await server.stop();
    throw error;
  }
}
