// Real faults of a local transaction on PostgreSQL: a deadlock, and a commit whose response is lost.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import pg from 'pg';

const POLL_MS = 10;
const LOCK = "locktype = 'advisory' AND classid = (hashtext(name) & 2147483647)::oid AND objid = 2";

/**
 * If a rival holds the first lock of an effect's gid, the effect's transaction takes the second. When
 * the rival waits for the second, that transaction asks for the first, and so becomes the victim.
 */
export const DEADLOCK_SCHEMA: readonly string[] = [
  `CREATE FUNCTION has_lock(name text, is_granted boolean) RETURNS boolean LANGUAGE sql AS
    'SELECT EXISTS (SELECT FROM pg_locks WHERE ${LOCK.replaceAll("'", "''")} AND granted = is_granted)'`,
  `CREATE FUNCTION contend() RETURNS trigger LANGUAGE plpgsql AS $$
    DECLARE name text := NEW.gid || TG_ARGV[0]; key int := hashtext(name) & 2147483647; BEGIN
      IF pg_try_advisory_xact_lock_shared(key, 1) THEN RETURN NULL; END IF;
      PERFORM pg_advisory_xact_lock(key, 2);
      WHILE NOT has_lock(name, false) LOOP
        IF pg_try_advisory_xact_lock_shared(key, 1) THEN RAISE 'the rival has left'; END IF;
        PERFORM pg_sleep(0.005);
      END LOOP;
      SET LOCAL deadlock_timeout = '10ms';
      PERFORM pg_advisory_xact_lock(key, 1);
      RETURN NULL;
    END $$`,
  "CREATE TRIGGER at_insert AFTER INSERT ON effect FOR EACH ROW EXECUTE FUNCTION contend('insert')",
  `CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON effect INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION contend('commit')`,
];

/** During `work`, a transaction with an effect of `gid` ends in a deadlock at that point. */
export async function withDeadlock<Value>(
  url: string,
  gid: string,
  at: 'insert' | 'commit',
  work: () => Promise<Value>,
): Promise<Value> {
  const rival = new pg.Client({ connectionString: url });
  const ask = async (what: string) =>
    (await rival.query<{ is: unknown }>(`SELECT ${what} AS is`, [gid + at])).rows[0]?.is;
  await rival.connect();
  try {
    await rival.query("SET deadlock_timeout = '1h'");
    await ask('pg_advisory_lock(hashtext($1) & 2147483647, 1)');
    const working = work();
    const ended = Promise.allSettled([working]).then(() => true);
    while (!(await Promise.race([ended, pause(POLL_MS, false)]))) {
      if ((await ask('has_lock($1, true)')) === true)
        await ask('pg_advisory_xact_lock(hashtext($1) & 2147483647, 2)');
    }
    return await working;
  } finally {
    await rival.query('SELECT pg_advisory_unlock_all()').finally(() => rival.end());
  }
}

export interface DatabaseProxy {
  readonly url: string;
  /** During `work`, the first commit of a transaction that names `gid` loses its connection. */
  losingCommit<Value>(gid: string, work: () => Promise<Value>): Promise<Value>;
  close(): void;
}

export async function proxyDatabase(url: string): Promise<DatabaseProxy> {
  const [target, doomed, sockets] = [new URL(url), new Set<string>(), new Set<Socket>()];
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: Number(target.port), host: target.hostname, noDelay: true });
    let named: string | undefined;
    for (const socket of [near, far]) {
      sockets.add(socket);
      socket.on('error', () => undefined);
      socket.on('close', () => {
        sockets.delete(socket);
        near.destroy();
        far.destroy();
      });
    }
    near.on('data', (chunk: Buffer) => {
      named ??= [...doomed].find((gid) => chunk.includes(gid));
      far.write(chunk);
    });
    far.on('data', (chunk: Buffer) => {
      // The server's tags, because a driver may send the name of a prepared statement.
      const isCommit = chunk.includes('COMMIT\0');
      if (isCommit && named !== undefined && doomed.delete(named)) near.destroy();
      else near.write(chunk);
      if (isCommit || chunk.includes('ROLLBACK\0')) named = undefined;
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const own = new URL(url);
  own.port = String((server.address() as AddressInfo).port);
  return {
    url: own.href,
    async losingCommit(gid, work) {
      doomed.add(gid);
      return await work().finally(() => doomed.delete(gid));
    },
    close() {
      server.unref();
      for (const socket of sockets) socket.destroy();
    },
  };
}
