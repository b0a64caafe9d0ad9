// Opens dtm's database (its store) as named in dtm's settings, and turns the driver's errors into
// CLI failures.

import { Failure, messageOf } from '../failure.ts';
import { BoltStore } from './bolt-store.ts';
import type { StoreSettings } from './dtm-config.ts';
import { RedisStore } from './redis-store.ts';
import { openMysql, openPostgres } from './sql-dialects.ts';
import { SqlStore } from './sql-store.ts';
import type { DtmStore } from './store.ts';

export function storeName({ driver, boltFile, host, port, database }: StoreSettings): string {
  if (driver === 'boltdb') return boltFile;
  if (driver === 'redis' && host.includes(',')) return `redis://${host}`;
  return `${driver}://${host}:${port}${driver === 'redis' ? '' : `/${database}`}`;
}

export function storeFailure(settings: StoreSettings, error: unknown): Failure {
  if (error instanceof Failure) return error;
  const cause = messageOf(error) || String((error as NodeJS.ErrnoException).code);
  return new Failure('failed', 'STORE', `dtm's store ${storeName(settings)} has failed: ${cause}`);
}

export async function openStore(settings: StoreSettings): Promise<DtmStore> {
  switch (settings.driver) {
    case 'boltdb':
      return new BoltStore(settings.boltFile);
    case 'redis':
      return RedisStore.open(settings);
    case 'mysql':
      return new SqlStore(await openMysql(settings), settings);
    case 'postgres':
      return new SqlStore(await openPostgres(settings), settings);
  }
}
