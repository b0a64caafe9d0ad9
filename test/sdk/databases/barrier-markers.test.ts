// Pending refusals through crashes and duplicates, on every database (pending.ts, markers.ts).

import { readFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  type Branch,
  branchFromQuery,
  FailureError,
  serveBranch,
} from '../../../src/client/index.ts';
import type { Skipped } from './index.ts';
import { type Account, STORES } from './lib/accounts.ts';

const REFUSAL = new FailureError('no funds');
let gids = 0;
/** The cluster retries its refusal, so the barrier stores that only if the handler goes on. */
const request = (op: string) =>
  branchFromQuery(`gid=g${gids}&trans_type=saga&branch_id=01&op=${op}&barrier_retried=1`);

describe.each(STORES)('a barrier on %s', (name, open) => {
  let opened: Account | Skipped;
  let bank: Account;
  let before: number;
  const moved = async () => (await bank.balance()) - before;
  const payOnce = (branch: Branch) => bank.call(branch, 1);
  const serveAs = (type: string, op: string, handler: (branch: Branch) => Promise<unknown>) =>
    serveBranch(`gid=g${gids}&trans_type=${type}&branch_id=01&op=${op}`, handler);
  /** Falls back to a provider, which leaves no barrier row. */
  const payByCard = (isRefused: boolean, charge: () => unknown) => (branch: Branch) =>
    (isRefused ? bank.fail(branch, REFUSAL) : bank.call(branch, 1)).catch(charge);

  beforeAll(async () => {
    opened = await open();
  });
  afterAll(async () => {
    if (opened.kind === 'open') await opened.close();
  });
  beforeEach(async ({ skip }) => {
    if (opened.kind === 'skipped') return skip(`${name}: ${opened.reason}`);
    gids += 1;
    bank = opened;
    before = await bank.balance();
  });

  type Handler = (branch: Branch) => Promise<unknown>;
  class NoFunds extends FailureError {}
  const refuseWith = (error: Error) => (branch: Branch) => bank.fail(branch, error);
  /** Resolves when the handler has got its refusal. The request never ends. */
  const crashAfter = (type: string, op: string, refuse: Handler) =>
    new Promise<void>((resolve) => {
      void serveAs(type, op, (branch) => refuse(branch).catch(() => new Promise(() => resolve())));
    });
  /** Repeats the request, as the cluster does. */
  const statuses = async (type: string, op: string, ...handlers: Handler[]) => {
    const all: number[] = [];
    for (const handler of handlers) all.push((await serveAs(type, op, handler)).status);
    return all;
  };
  const orCard = (type: typeof FailureError) => (branch: Branch) =>
    payOnce(branch).catch((error: unknown) => {
      if (!(error instanceof type)) throw error;
      return 'card';
    });

  describe.each([
    ['msg', 'action'],
    ['saga', 'action&barrier_retried=1'],
    ['saga', 'compensate'],
    ['tcc', 'confirm'],
    ['tcc', 'cancel'],
  ])('in a %s with %s', (type, op) => {
    beforeEach(async () => {
      const origin = { compensate: 'action', cancel: 'try' }[op];
      if (origin !== undefined) await serveAs(type, origin, (branch) => bank.call(branch, 0));
    });

    it('BM1: takes the fallback again after a crash in it', async () => {
      const refuse = refuseWith(REFUSAL);
      expect(await statuses(type, op, refuse, refuse)).toEqual([409, 409]);
      await crashAfter(type, op, refuse);
      for (let repeat = 0; repeat < 2; repeat += 1)
        expect((await serveAs(type, op, orCard(FailureError))).body).toContain('card');
      expect(await moved()).toBe(0);
    });

    it('BM2: runs the call of a handler without a fallback after a crash', async () => {
      await crashAfter(type, op, refuseWith(new NoFunds()));
      expect(await statuses(type, op, payOnce, payOnce, payOnce)).toEqual([409, 200, 200]);
      expect(await moved()).toBe(1);
    });
  });

  it('BM1: pays once if duplicates race and every fallback crashes', async () => {
    for (let round = 0; round < 5; round += 1) {
      gids += 1;
      const start = await moved();
      let cards = 0;
      const race = (isRefused: boolean) =>
        new Promise((resolve) => {
          const crash = (error: unknown) => {
            if (!(error instanceof FailureError)) throw error;
            cards = 1;
            return new Promise(() => resolve(undefined));
          };
          const pay = isRefused ? refuseWith(REFUSAL) : payOnce;
          void serveAs('msg', 'action', (branch) => pay(branch).catch(crash)).then(resolve);
        });
      await Promise.all([true, false, true].map(race));
      await race(false);
      expect((await moved()) - start + cards).toBe(1);
    }
  });

  it('BM2: runs the call after refused duplicates, and after a declined fallback', async () => {
    const refuse = refuseWith(new NoFunds());
    await Promise.all([1, 2, 3].map(() => serveAs('msg', 'action', refuse)));
    await crashAfter('msg', 'action', refuse);
    const decline = (branch: Branch) =>
      orCard(FailureError)(branch).then(() => Promise.reject(new FailureError('declined')));
    expect(await statuses('msg', 'action', decline, payOnce)).toEqual([409, 200]);
    expect(await moved()).toBe(1);
  });

  it.each(['saga', 'msg'])('BM4: refuses no %s while a duplicate may be paying', async (type) => {
    const keyInUse = (branch: Branch) =>
      payOnce(branch).catch(async (error: unknown) => {
        await branch.declareFallback();
        throw error;
      });
    await crashAfter(type, 'action', refuseWith(REFUSAL));
    expect(await statuses(type, 'action', keyInUse, keyInUse)).toEqual([425, 425]);
    const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 92_000);
    try {
      expect(await statuses(type, 'action', keyInUse)).toEqual([409]);
    } finally {
      now.mockRestore();
    }
    expect(await moved()).toBe(0);
  });

  it("BM4: a duplicate's refusal does not block the call that books the fallback", async () => {
    const keyInUse = (branch: Branch) =>
      payOnce(branch).catch(async () => {
        await branch.declareFallback();
        throw new FailureError('key in use');
      });
    const paying = (branch: Branch) =>
      bank.fail(branch, REFUSAL).catch(async () => {
        expect(await statuses('saga', 'action', keyInUse)).toEqual([425]);
        await bank.call(branch, 10);
      });
    expect(await statuses('saga', 'action', paying)).toEqual([200]);
    expect(await moved()).toBe(10);
  });

  it('BM4: holds the first request too, if its duplicate overtakes it', async () => {
    const overtaken = (branch: Branch) =>
      bank.fail(branch, REFUSAL).catch(async () => {
        await crashAfter('msg', 'action', payOnce);
        await branch.declareFallback();
        throw new FailureError('key in use');
      });
    expect(await statuses('msg', 'action', overtaken, orCard(FailureError))).toEqual([425, 200]);
    expect(await moved()).toBe(0);
  });

  it('BM2: leaves no refusal behind for a handler whose end it does not see', async () => {
    await expect(bank.fail(request('action'), REFUSAL)).rejects.toThrow(FailureError);
    await bank.call(request('action'), 1);
    expect(await moved()).toBe(1);
  });

  it.each(['saga', 'msg'])('BM3: refuses no %s that misses a declared fallback', async (type) => {
    const declare: Handler = (branch) =>
      refuseWith(new NoFunds())(branch).finally(() => branch.declareFallback());
    const wrapping: Handler = (branch) =>
      payOnce(branch).catch(() => Promise.reject(new FailureError('not paid')));
    await crashAfter(type, 'action', declare);
    expect(await statuses(type, 'action', orCard(NoFunds), wrapping, orCard(FailureError))).toEqual(
      [500, 500, 200],
    );
    expect(await moved()).toBe(0);
  });

  it('lets no fallback begin once another request has refused the step', async () => {
    const slow: Handler = (branch) =>
      bank.fail(branch, REFUSAL).catch(async () => {
        expect(await statuses('saga', 'action', payOnce)).toEqual([409]);
        await branch.declareFallback();
      });
    expect(await statuses('saga', 'action', slow)).toEqual([409]);
  });

  it('lets no fallback begin once the step is compensated', async () => {
    let charges = 0;
    const pay = (charge: () => unknown) => (branch: Branch) =>
      bank.fail(branch, REFUSAL).catch(async () => {
        await branch.declareFallback();
        await charge();
      });
    const down = pay(() => Promise.reject(new Error('the provider is down')));
    expect(await statuses('saga', 'action', down)).toEqual([500]);
    expect(await statuses('saga', 'compensate', payOnce, payOnce)).toEqual([200, 200]);
    const late = pay(() => (charges += 1));
    expect(await statuses('saga', 'action', late)).toEqual([500]);
    expect([charges, await moved()]).toEqual([0, 0]);
  });

  it('keeps a refusal through errors, until a request passes it on', async () => {
    const audited = payByCard(true, () => Promise.reject(new Error('the audit log is down')));
    expect(await statuses('saga', 'action', audited, payOnce)).toEqual([500, 409]);
    gids += 1;
    expect(await statuses('msg', 'action', audited, audited, payOnce, payOnce)).toEqual([
      500, 500, 409, 200,
    ]);
    expect(await moved()).toBe(1);
  });

  // On Redis, the barrier itself makes the error.
  if (!name.startsWith('Redis')) {
    const orCardIf = (test: (error: Error) => boolean) => (branch: Branch) =>
      payOnce(branch).catch((error: unknown) => {
        if (!test(error as Error)) throw error;
      });

    describe.each(['saga', 'msg'])('after a crash in the fallback of a %s', (type) => {
      it.each(['no funds', '余额不足: '.repeat(9), ''])('repeats the message %j', async (text) => {
        await crashAfter(type, 'action', refuseWith(new FailureError(text)));
        const byText = orCardIf(({ message }) => message === text);
        expect(await statuses(type, 'action', byText, byText)).toEqual([200, 200]);
        expect(await moved()).toBe(0);
      });

      it('refuses if the repeat has only logged a subclass', async () => {
        await crashAfter(type, 'action', refuseWith(new NoFunds('no funds')));
        const logging = orCardIf((error) => JSON.stringify(error) === '');
        expect(await statuses(type, 'action', logging)).toEqual([409]);
      });
    });

    it('refuses a step whose subclass nobody has caught', async () => {
      await crashAfter('saga', 'action', refuseWith(new NoFunds()));
      expect(await statuses('saga', 'action', payOnce, payOnce)).toEqual([409, 409]);
      gids += 1;
      const [refuse, repeat] = [refuseWith(new NoFunds()), orCard(class extends FailureError {})];
      expect(await statuses('saga', 'action', refuse, repeat)).toEqual([409, 409]);
    });
  }

  if (/^(PostgreSQL|MariaDB|MySQL)$/.test(name)) {
    it('BM1: guards every fallback of a database user who may not delete', async () => {
      const [forbid, allow] =
        name === 'PostgreSQL'
          ? [
              'CREATE TRIGGER forbid BEFORE DELETE ON dtm_barrier.barrier FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()',
              'DROP TRIGGER forbid ON dtm_barrier.barrier',
            ]
          : [
              "CREATE TRIGGER dtm_barrier.forbid BEFORE DELETE ON dtm_barrier.barrier FOR EACH ROW SIGNAL SQLSTATE '42000'",
              'DROP TRIGGER dtm_barrier.forbid',
            ];
      const refuse = refuseWith(REFUSAL);
      await bank.sql?.(forbid);
      try {
        for (let retry = 0; retry < 6; retry += 1) {
          await crashAfter('msg', 'action', refuse);
          expect(await statuses('msg', 'action', payOnce, refuse)).toEqual([409, 409]);
        }
      } finally {
        await bank.sql?.(allow);
      }
      const select = `SELECT 1 FROM dtm_barrier.barrier WHERE gid = 'g${gids}' AND reason = 'ended'`;
      expect(await bank.sql?.(select)).toHaveLength(12);
      await crashAfter('msg', 'action', refuse);
      expect(await statuses('msg', 'action', payOnce, payOnce, payOnce)).toEqual([409, 200, 200]);
      expect(await moved()).toBe(1);
    });

    it('runs the call once an operator has released its refusal, as the manual shows', async () => {
      const manual = readFileSync(
        new URL('../../../docs/reference/barriers.md', import.meta.url),
        'utf8',
      );
      const release = /DELETE FROM [^;]+/.exec(manual)![0].replace('invoice-1', `g${gids}`);
      const hiding = (pay: Handler) => (branch: Branch) =>
        pay(branch).catch(() => Promise.reject(new Error('not paid')));
      const [first, repeat] = [hiding(refuseWith(REFUSAL)), hiding(payOnce)];
      expect(await statuses('msg', 'action', first, repeat, repeat)).toEqual([500, 500, 500]);
      await bank.sql?.(release);
      expect(await statuses('msg', 'action', repeat, repeat)).toEqual([200, 200]);
      expect(await moved()).toBe(1);
    });

    it('keeps no row of a message that is refused again and again', async () => {
      const refuse = refuseWith(new NoFunds());
      const decline = (branch: Branch) => refuse(branch).finally(() => setImmediate());
      expect(await statuses('msg', 'action', refuse, decline, refuse)).toEqual([409, 409, 409]);
      const select = `SELECT barrier_id FROM dtm_barrier.barrier WHERE gid = 'g${gids}'`;
      expect(await bank.sql?.(select)).toEqual([]);
    });
  }
});
