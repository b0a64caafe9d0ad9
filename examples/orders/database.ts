// The tables of the stock and payment services, and those of their barrier.

// excerpt: database
import { barrierSchema } from 'assent/client';
import type pg from 'pg';

export async function createTables(pool: pg.Pool): Promise<void> {
  for (const statement of barrierSchema('postgres')) await pool.query(statement);
  await pool.query(`
    CREATE TABLE IF NOT EXISTS stock (item TEXT PRIMARY KEY, count INT NOT NULL);
    CREATE TABLE IF NOT EXISTS account (customer TEXT PRIMARY KEY, cents INT NOT NULL);
    CREATE TABLE IF NOT EXISTS payment (id SERIAL PRIMARY KEY, customer TEXT, cents INT);
    INSERT INTO stock VALUES ('book', 10) ON CONFLICT DO NOTHING;
    INSERT INTO account VALUES ('ada', 5000) ON CONFLICT DO NOTHING;
  `);
}
// excerpt end
