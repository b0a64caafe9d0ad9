// What the application has without Assent: tenants, a cache, a job queue and an audit log.

import { AsyncLocalStorage } from 'node:async_hooks';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import fastq from 'fastq';
import { LRUCache } from 'lru-cache';
import pg from 'pg';

export const tenants = new AsyncLocalStorage<string>();
export const db = drizzle(new pg.Pool({ connectionString: process.env['DATABASE_URL'] }));
export const jobs = fastq.promise(async (job: () => PromiseLike<unknown>) => await job(), 1);

export const prices = new LRUCache<string, number>({
  max: 10,
  async fetchMethod(tenant) {
    const { rows } = await db.execute(sql`SELECT price FROM tenants WHERE name = ${tenant}`);
    return Number(rows[0]?.['price']);
  },
});

const auditLog = new pg.Pool({ connectionString: process.env['AUDIT_URL'] });

/** The reply to the first write of each line is lost. */
export async function audit(line: string): Promise<void> {
  const { rowCount } = await auditLog.query(
    'INSERT INTO audit VALUES ($1) ON CONFLICT DO NOTHING',
    [line],
  );
  if (rowCount === 1) throw new Error('connection reset');
}

export function track(event: string): Promise<void> {
  return Promise.reject(new Error(`analytics is down, and has lost ${event}`));
}
