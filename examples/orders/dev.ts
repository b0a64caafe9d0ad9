// Runs the order service of docs/tutorial.md without signatures.

// excerpt: dev
import { createClient } from 'assent/client';
import pg from 'pg';
import { createApp } from './app.ts';
import { createTables } from './database.ts';
import { PORT, SELF } from './model.ts';

const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] });
await createTables(pool);
const cluster = process.env['ASSENT_URL'] ?? 'http://127.0.0.1:36789';
const client = createClient({ endpoints: [cluster] });
const { app } = createApp(client, pool, { signature: false });
await app.listen({ host: '127.0.0.1', port: PORT });
process.once('SIGTERM', () => void app.close().then(() => pool.end()));
console.log(`ready at ${SELF}`);
// excerpt end
