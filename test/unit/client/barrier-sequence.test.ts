import Database from 'libsql';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  Branch,
  barrierSchema,
  branchFromQuery,
  FailureError,
  serveBranch,
  sqliteBarrier,
} from '../../../src/client/index.ts';

function bank() {
  const database = new Database(':memory:');
  for (const statement of barrierSchema('sqlite')) database.exec(statement);
  database.exec('CREATE TABLE paid (item TEXT PRIMARY KEY)');
  const barrier = sqliteBarrier(database);
  const errors: unknown[] = [];
  return {
    errors,
    barrier,
    database,
    paid: () => database.prepare('SELECT item FROM paid ORDER BY item').raw().all().flat(),
    /** Fails with the next of `errors`, if there is one. */
    pay: (branch: Branch, item: string) =>
      barrier.call(branch, (db) => {
        if (errors.length > 0) throw errors.shift();
        db.prepare('INSERT INTO paid VALUES (?)').run(item);
      }),
    deliver: (handler: (branch: Branch) => void) => {
      const branch = new Branch({
        gid: 'g',
        transactionType: 'saga',
        branchId: '01',
        op: 'action',
      });
      return branch.calls.within(() => Promise.resolve().then(() => handler(branch)));
    },
  };
}

const DEADLOCK = Object.assign(new Error('deadlock detected'), { code: '40P01' });

it('a handler that retries after a deadlock pays once, however often it is called', async () => {
  const { errors, pay, paid, deliver } = bank();
  let count = 0;
  const handler = (branch: Branch) => {
    try {
      pay(branch, `payment ${++count}`);
    } catch {
      pay(branch, `payment ${++count}`);
    }
  };
  errors.push(DEADLOCK);
  await expect(deliver(handler)).rejects.toThrow(/must not be retried.*deadlock detected/);
  await deliver(handler);
  await deliver(handler);
  expect(paid()).toEqual(['payment 3']);
});

it('BS1: a fallback after an unknown outcome is rejected, also with another function', async () => {
  const { errors, pay, paid, deliver, barrier } = bank();
  errors.push(DEADLOCK);
  const handler = (branch: Branch) => {
    try {
      pay(branch, 'card');
    } catch {
      barrier.call(branch, (db) => db.exec("INSERT INTO paid VALUES ('wallet')"));
    }
  };
  await expect(deliver(handler)).rejects.toThrow('followed by another after an error');
  await deliver(handler);
  expect(paid()).toEqual(['card']);
});

it('a repeat does not refuse what its fallback has paid, if the handler catches a subclass', async () => {
  class NoFunds extends FailureError {}
  const { errors, pay, paid, deliver } = bank();
  errors.push(new NoFunds());
  const handler = (branch: Branch) => {
    try {
      pay(branch, 'card');
    } catch (error) {
      if (!(error instanceof NoFunds)) throw error;
      pay(branch, 'wallet');
    }
  };
  await deliver(handler);
  await expect(deliver(handler)).rejects.toMatchObject({ code: 'USAGE' });
  expect(paid()).toEqual(['wallet']);
});

it('a repeat refuses if its fallback is refused too', async () => {
  const { errors, pay, deliver } = bank();
  errors.push(...['card', 'wallet'].map((text) => new FailureError(text)));
  const handler = (branch: Branch) => {
    try {
      pay(branch, 'card');
    } catch {
      pay(branch, 'wallet');
    }
  };
  for (let request = 0; request < 2; request += 1)
    await expect(deliver(handler)).rejects.toMatchObject({ code: 'FAILURE', message: 'wallet' });
});

it.each([
  ['a deadlock fails the request, whose repeat pays all', DEADLOCK, true, ['a', 'b']],
  ['a refusal skips its item', new FailureError('no'), false, ['b']],
  ['a violated constraint fails it too, as it may be retried', { code: '23505' }, true, ['a', 'b']],
])('in a loop that swallows errors, %s', async (_, error, fails, items) => {
  const { errors, pay, paid, deliver } = bank();
  const handler = (branch: Branch) => {
    for (const item of ['a', 'b']) {
      try {
        pay(branch, item);
      } catch {
        // Best effort.
      }
    }
  };
  errors.push(error);
  if (fails) await expect(deliver(handler)).rejects.toThrow('must not be retried');
  await deliver(handler);
  await deliver(handler);
  expect(paid()).toEqual(items);
});

it.each([
  ['branch_id=zurich&branch_id=01&gid=g&op=action&trans_type=saga', 'branch_id'],
  [{ gid: ['group-5', 'g'], branch_id: '01', op: 'action', trans_type: 'msg' }, 'gid'],
  ['op=debit&branch_id=01&gid=g&op=action&trans_type=saga', 'op'],
  ['op=cancel&branch_id=01&gid=g&op=action&trans_type=msg', 'op'],
])('a barrier rejects a branch that the URL of its step has overridden: %j', (query, name) => {
  const { pay, paid } = bank();
  expect(() => pay(branchFromQuery(query), 'a')).toThrow(`the query has ${name} twice`);
  expect(paid()).toEqual([]);
});

it.each([
  'gid=g&branch_id=01&gid=g&op=action&trans_type=saga',
  'op=credit&branch_id=01&gid=g&op=action&trans_type=msg',
])('a parameter that cannot confuse two calls is allowed: %s', (query) => {
  const { pay, paid } = bank();
  pay(branchFromQuery(query), 'a');
  expect(paid()).toEqual(['a']);
});

it('BM2: a refusal does not become final if rows cannot be deleted', async () => {
  const { errors, pay, paid, database } = bank();
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  database.exec(
    "CREATE TRIGGER keep BEFORE DELETE ON barrier BEGIN SELECT RAISE(ABORT, 'no'); END",
  );
  const deliver = async () =>
    (await serveBranch('gid=g&trans_type=msg&branch_id=01&op=action', async (b) => pay(b, 'a')))
      .status;
  errors.push(new FailureError(), new FailureError(), new FailureError());
  for (const status of [409, 409, 409, 200, 200]) expect(await deliver()).toBe(status);
  expect(paid()).toEqual(['a']);
  // A marker and its release for each refusal, and then the call's claim and its own row.
  expect(database.prepare('SELECT barrier_id FROM barrier').all()).toHaveLength(3 * 2 + 2);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('DELETE'), 'DtmBarrierWarning']]);
  warn.mockRestore();
});

describe('a pending refusal', () => {
  class NoFunds extends FailureError {}

  function service(type = 'msg') {
    const { errors, pay, paid, database } = bank();
    /** `onError` is the handler's catch block. Resolves to the status. */
    const deliver = async (refusal?: Error, onError?: (error: Error) => unknown) => {
      if (refusal !== undefined) errors.push(refusal);
      const query = `gid=g&trans_type=${type}&branch_id=01&op=action`;
      const { status } = await serveBranch(query, async (branch) => {
        try {
          pay(branch, 'a');
        } catch (error) {
          await onError?.(error as Error);
          throw error;
        }
      });
      return status;
    };
    /** Stops in its fallback. Resolves to a function that lets it end with the refusal. */
    const stall = (refusal: Error) =>
      new Promise<() => Promise<number>>((stalled) => {
        const status: Promise<number> = deliver(
          refusal,
          () =>
            new Promise<void>((resume) => {
              stalled(() => {
                resume();
                return status;
              });
            }),
        );
      });
    return { deliver, stall, paid, database };
  }

  it('does not reach the handler if another request has just made the call', async () => {
    const { deliver, database } = service();
    database.exec(`CREATE TRIGGER race BEFORE INSERT ON barrier WHEN NEW.reason LIKE 'pending:%' BEGIN
      INSERT INTO barrier (gid, branch_id, op, barrier_id, reason) VALUES ('g', '01', 'action', '01', 'action'); END`);
    const seen: boolean[] = [];
    const status = await deliver(new NoFunds(), (error) =>
      seen.push(error instanceof FailureError),
    );
    expect([status, seen]).toEqual([500, [false]]);
  });

  it('BM1: is not released by a slow request with an earlier marker', async () => {
    const { deliver, stall, paid } = service();
    const endSlow = await stall(new FailureError());
    expect(await deliver()).toBe(409);
    await stall(new FailureError());
    expect([await endSlow(), await deliver(), paid()]).toEqual([409, 409, []]);
  });

  it('BM1: holds again once rows can be deleted', async () => {
    const { deliver, stall, paid, database } = service();
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => warn.mockRestore());
    database.exec(
      "CREATE TRIGGER keep BEFORE DELETE ON barrier BEGIN SELECT RAISE(ABORT, 'no'); END",
    );
    await deliver(new FailureError());
    database.exec('DROP TRIGGER keep');
    await deliver(new FailureError());
    await stall(new FailureError());
    expect([await deliver(), paid()]).toEqual([409, []]);
  });

  it('is honoured if an older SDK has recorded the class of its error', async () => {
    const { deliver, database, paid } = service();
    database.exec(`INSERT INTO barrier (gid, branch_id, op, barrier_id, reason)
      VALUES ('g', '01', 'action', '01-pending', 'pending:0.0:Frozen')`);
    expect([await deliver(), paid(), await deliver(), paid()]).toEqual([409, [], 200, ['a']]);
  });
});

it('a handler that ignores the error of declareFallback does not succeed', async () => {
  const { status } = await serveBranch('gid=g&trans_type=saga&branch_id=01&op=action', (branch) =>
    branch.declareFallback().catch(() => 'paid'),
  );
  expect(status).toBe(500);
});
