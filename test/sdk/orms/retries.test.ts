// What every ORM's barrier does before its handler runs, on MariaDB.

import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { Branch } from '../../../src/client/index.ts';
import { until } from '../../support/local-cluster.ts';
import { type SqlServer, startMariaDb } from '../databases/index.ts';
import { type Ledger, openLedger } from '../databases/lib/ledger.ts';
import { ORMS } from './lib/orms.ts';
import type { Subject } from './lib/subject.ts';

let server: SqlServer;
let ledger: Ledger;

beforeAll(async () => {
  const started = await startMariaDb();
  if (started.kind === 'skipped') throw new Error(started.reason);
  server = started;
  ledger = await openLedger(server, 1);
});
afterAll(() => ledger.close().then(() => server.stop()));

async function untilTwoWait(): Promise<void> {
  const waits = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'";
  await until('two wait for the first', 30_000, async () =>
    (await ledger.query(waits)).find(({ Value }) => Number(Value) >= 2),
  );
}

describe.each(ORMS)('%s', (_name, open) => {
  let orm: Subject;
  let gid: string;
  const run = (handler: (tx: unknown) => Promise<unknown>) =>
    orm
      .barrier()
      .call(new Branch({ gid, op: 'action', transactionType: 'saga', branchId: '01' }), handler);

  beforeAll(async () => {
    orm = await open(server, 4);
  });
  afterAll(() => orm.close());
  beforeEach(() => {
    gid = randomUUID();
  });

  it('retries the repeats that deadlock when the first call rolls back', async () => {
    const fail = vi.fn(() => untilTwoWait().then(() => Promise.reject(new Error('broken'))));
    const first = expect(run(fail)).rejects.toThrow('broken');
    await vi.waitFor(() => expect(fail).toHaveBeenCalled(), 30_000);
    const results = await Promise.all([run(async () => 0), run(async () => 0)]);
    await first;
    expect(results.map(({ kind }) => kind).sort()).toEqual(['done', 'skipped']);
  });

  it('does not run a handler again after its own deadlock', async () => {
    const handler = vi.fn(() => Promise.reject(Object.assign(new Error('lost'), { errno: 1213 })));
    await expect(run(handler)).rejects.toThrow('lost');
    expect(handler).toHaveBeenCalledOnce();
  });
});
