// Gets XA's second phase a connection. The service's pool may be full of statements that wait for
// a prepared branch's locks, which only the second phase releases. Limiting first phases would not
// do, as any query can be such a waiter. So a small copy of the pool exists while it is needed.

import type { EventEmitter } from 'node:events';
import type { MysqlPool } from '../barrier/mysql.ts';
import { ignoreErrorEvents, type PgPool } from '../barrier/postgres.ts';

const POOL_WAIT_MS = 50;
const SPARE_CONNECTIONS = 2;

type Closable<Pool> = Pool & { end(): Promise<void> };
interface Session {
  release(broken: boolean): void;
}

/** By the pool that they copy, so that all its resources share one. */
const spares = new WeakMap<object, { readonly pool: Closable<object>; users: number }>();

/** Runs `work` on a session of the pool or of its copy. After an error the session is discarded. */
export async function withSecondPhaseSession<Pool extends object, S extends Session>(
  pool: Pool,
  copy: (pool: Pool) => Closable<Pool> | undefined,
  open: (pool: Pool) => Promise<S>,
  work: (session: S) => Promise<void>,
): Promise<void> {
  const first = open(pool);
  const spare = (await succeedsSoon(first)) ? undefined : borrowSpare(pool, copy);
  const second = spare === undefined ? undefined : open(spare.pool);
  let session: S | undefined;
  let broken = true;
  try {
    session = await Promise.any([first, second ?? first]).catch(() => first);
    const releaseUnused = (other: S): void => {
      if (other !== session) other.release(false);
    };
    for (const opening of [first, second]) void opening?.then(releaseUnused, () => undefined);
    await work(session);
    broken = false;
  } finally {
    void second?.then(spare?.giveBack, spare?.giveBack);
    session?.release(broken);
  }
}

function succeedsSoon(opening: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, POOL_WAIT_MS, false);
    const settle = (hasSucceeded: boolean) => () => {
      clearTimeout(timer);
      resolve(hasSucceeded);
    };
    opening.then(settle(true), settle(false));
  });
}

function borrowSpare<Pool extends object>(
  pool: Pool,
  copy: (pool: Pool) => Closable<Pool> | undefined,
): { readonly pool: Pool; readonly giveBack: () => void } | undefined {
  const copied = spares.get(pool)?.pool ?? copy(pool);
  if (copied === undefined) return undefined;
  const spare = spares.get(pool) ?? { pool: copied, users: 0 };
  spares.set(pool, spare);
  spare.users += 1;
  const giveBack = (): void => {
    spare.users -= 1;
    if (spare.users > 0) return;
    spares.delete(pool);
    copied.end().catch(() => undefined);
  };
  return { pool: copied as Pool, giveBack };
}

/** Listeners set up a connection, for example its role or search path. */
function copyListeners(from: EventEmitter, to: EventEmitter, events: readonly string[]): void {
  for (const event of events) {
    for (const listener of from.listeners(event)) to.on(event, listener as () => void);
  }
}

interface PgDriverPool extends EventEmitter {
  readonly options: { readonly password?: unknown };
  readonly Client: unknown;
  readonly ending: boolean;
}

/** Undefined unless it is an open pool of pg. */
export function copyPostgresPool<C>(pool: PgPool<C>): Closable<PgPool<C>> | undefined {
  // pg's own class: a subclass's constructor may take other arguments.
  let base = Reflect.getPrototypeOf(pool);
  while (base !== null && !Object.hasOwn(base, 'newClient')) base = Reflect.getPrototypeOf(base);
  const source = pool as unknown as PgDriverPool;
  if (base === null || source.ending) return undefined;
  const Pool = base.constructor as new (...args: unknown[]) => Closable<PgPool<C>> & EventEmitter;
  // The password is not enumerable.
  const { options, Client } = source;
  const copy = new Pool(
    { ...options, password: options.password, min: 0, max: SPARE_CONNECTIONS },
    Client,
  );
  ignoreErrorEvents(copy);
  copyListeners(source, copy, ['connect', 'acquire', 'release', 'remove']);
  return copy;
}

interface MysqlDriverPool<C> extends EventEmitter {
  readonly config?: { readonly connectionConfig?: object };
  readonly _closed?: boolean;
  promise(): Closable<MysqlPool<C>>;
}

/** Undefined unless it is an open pool of mysql2. */
export function copyMysqlPool<C>(pool: MysqlPool<C>): Closable<MysqlPool<C>> | undefined {
  const source = (pool as { readonly pool?: MysqlDriverPool<C> }).pool;
  if (source?.config?.connectionConfig === undefined || source._closed === true) return undefined;
  const settings = source.config.connectionConfig;
  const Pool = source.constructor as new (options: object) => MysqlDriverPool<C>;
  const config = {
    ...source.config,
    // A pool writes itself into this object.
    connectionConfig: Object.assign(
      Object.create(Reflect.getPrototypeOf(settings)) as object,
      settings,
    ),
    connectionLimit: SPARE_CONNECTIONS,
    maxIdle: SPARE_CONNECTIONS,
    waitForConnections: true,
    queueLimit: 0,
  };
  const copy = new Pool({ config });
  copyListeners(source, copy, ['connection', 'acquire', 'release']);
  return copy.promise();
}
