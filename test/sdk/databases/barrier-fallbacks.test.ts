// Fallbacks after a refusal, pivots and lost records, on every database (sequence.ts).

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  type Branch,
  branchFromQuery,
  FailureError,
  serveBranch,
} from '../../../src/client/index.ts';
import { masked } from '../../support/wording.ts';
import { type Skipped, startRedis } from './index.ts';
import { type Account, onRedis, STORES } from './lib/accounts.ts';
import { BANKS } from './lib/banks.ts';

const REFUSAL = new FailureError('no funds');
let gids = 0;
/** The cluster retries its refusal, so the barrier stores that only if the handler goes on. */
const request = (op: string) =>
  branchFromQuery(`gid=g${gids}&trans_type=saga&branch_id=01&op=${op}&barrier_retried=1`);

function deliver(op: string, handler: (branch: Branch) => Promise<unknown>): Promise<unknown> {
  const branch = request(op);
  return branch.calls.within(() => handler(branch));
}

const serve = (query: string, handler: (branch: Branch) => Promise<unknown>) =>
  serveBranch(`gid=g${gids}&trans_type=saga&branch_id=01&op=${query}`, handler);

/** The same for every gid and op. */
const messageIn = ({ body }: { body: string }, op: string): string =>
  masked(body, { GID: `g${gids}` }).replace(new RegExp(`action|${op}`, 'g'), 'OP');

describe.each(STORES)('a barrier on %s', (name, open) => {
  let opened: Account | Skipped;
  let bank: Account;
  let before: number;
  const moved = async () => (await bank.balance()) - before;
  /** The first choice adds 1, and the fallback 10. */
  const pay = (isRefused: boolean) => async (branch: Branch) => {
    try {
      await (isRefused ? bank.fail(branch, REFUSAL) : bank.call(branch, 1));
      return 'first choice';
    } catch (error) {
      if (!(error instanceof FailureError)) throw error;
      await bank.call(branch, 10);
      return 'fallback';
    }
  };
  const refund = async (branch: Branch) => {
    await bank.call(branch, -1);
    await bank.call(branch, -10);
  };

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

  it('BS3: fails every compensation and repeat after its record is lost', async () => {
    expect((await serve('action', pay(false))).headers['assent-barrier']).toBe('01');
    await bank.prune();
    for (const op of ['compensate', 'compensate', 'action', 'rollback']) {
      const answer = await serve(`${op}&barrier_ids=01`, (branch) => refund(branch).catch(String));
      expect(answer.status).toBe(500);
      expect(messageIn(answer, op)).toMatchInlineSnapshot(
        `"{"message":"the barrier has lost its record of the OP of branch 01 of GID (call 01), which has expired or was deleted, unless the OP used no barrier. This OP was not run. Restore the record, or settle the step by hand and use \\"assent txn resolve\\""}"`,
      );
    }
    expect(await moved()).toBe(1);
  });

  it.each(['barrier_ids=01', 'barrier_age=999999'])(
    'compensates fewer calls with %s',
    async (hint) => {
      await serve('action', pay(false));
      for (const op of ['compensate', 'compensate'])
        expect((await serve(`${op}&${hint}`, refund)).status).toBe(200);
      expect(await moved()).toBe(0);
    },
  );

  it('doubts a missing record only if it would have expired', async () => {
    const expected = name.startsWith('Redis') ? 500 : 200;
    expect((await serve('compensate&barrier_age=604800', refund)).status).toBe(expected);
    // Where the compensation is on record, this action is late.
    const late = name.startsWith('Redis') ? 500 : 409;
    expect((await serve('action&barrier_age=604800', pay(false))).status).toBe(late);
    expect((await serve('compensate&barrier_age=3600', refund)).status).toBe(200);
    expect(await moved()).toBe(0);
  });

  it('BS3: a repeated first call does not vouch for the record of the second', async () => {
    await serve('compensate', (branch) => bank.call(branch, -1));
    const { status } = await serve('compensate&barrier_age=604800', refund);
    expect(status).toBe(name.startsWith('Redis') ? 500 : 200);
  });

  it('BS4: undoes nothing under a reused gid, and lets a repeat pass', async () => {
    await serve('action', pay(false));
    for (const op of ['compensate', 'compensate', 'rollback'])
      expect(messageIn(await serve(`${op}&barrier_reused=1`, refund), op)).toMatchInlineSnapshot(
        `"{"message":"the gid GID was used before, so the OP on record may belong to the earlier workflow. This OP was not run. Settle the step by hand, and use \\"assent txn resolve\\""}"`,
      );
    expect(await moved()).toBe(1);
    await serve('compensate', refund);
    expect((await serve('compensate&barrier_reused=1', refund)).status).toBe(200);
  });

  it.each(['', '&barrier_reused=1'])('stays empty after a refusal, with %j', async (hint) => {
    const refused = await serve('action', (branch) => bank.fail(branch, REFUSAL));
    expect(refused.headers['assent-barrier']).toBe('none');
    expect((await serve(`compensate${hint}`, refund)).status).toBe(200);
    expect(await moved()).toBe(0);
  });

  const PIVOT = 'action&barrier_pivot=1';
  const payOnce = (branch: Branch) => bank.call(branch, 1);

  it("BS2: refuses every attempt after a pivot's refusal", async () => {
    const refuse = (branch: Branch) => bank.fail(branch, REFUSAL);
    for (const handler of [refuse, payOnce, payOnce, pay(false)])
      expect(await serve(PIVOT, handler)).toMatchObject({
        status: 409,
        headers: { 'assent-barrier': expect.stringMatching(/^01/) as unknown },
      });
    expect(await moved()).toBe(0);
  });

  it("BS2: a pivot's refusal between two calls blocks the second for a delayed attempt", async () => {
    const handler = (isRefused: boolean) => async (branch: Branch) => {
      await bank.call(branch, 0);
      if (isRefused) throw REFUSAL;
      await payOnce(branch);
    };
    for (const isRefused of [true, false])
      expect((await serve(PIVOT, handler(isRefused))).status).toBe(409);
    expect(await moved()).toBe(0);
  });

  it('BS2: never refuses a pivot whose fallback has taken effect', async () => {
    expect((await serve(PIVOT, pay(true))).status).toBe(200);
    expect((await serve(PIVOT, payOnce)).status).toBe(500);
    expect((await serve(PIVOT, pay(false))).status).toBe(200);
    expect(await moved()).toBe(10);
  });

  it('BS2: does not both refuse and run a pivot whose attempts race', async () => {
    const [first] = await Promise.all([
      serve(PIVOT, (branch) => bank.fail(branch, REFUSAL)),
      serve(PIVOT, payOnce),
    ]);
    const last = await serve(PIVOT, payOnce);
    expect(await moved()).toBe([first.status, last.status].includes(409) ? 0 : 1);
  });

  it.each([
    ['action', 'compensate'],
    ['action', 'rollback'],
    ['try', 'cancel'],
  ])('is all that a repeated %s does, and all that the %s undoes', async (op, undo) => {
    expect(await deliver(op, pay(true))).toBe('fallback');
    expect(await deliver(op, pay(false))).toBe('fallback');
    expect(await moved()).toBe(10);
    await deliver(undo, refund);
    await deliver(undo, refund);
    expect(await moved()).toBe(0);
  });

  it('is all that a repeated compensation does', async () => {
    await deliver('action', refund);
    expect(await deliver('compensate', pay(true))).toBe('fallback');
    expect(await deliver('compensate', pay(false))).toBe('fallback');
    expect(await moved()).toBe(-11 + 10);
  });

  it.each([
    ['a repeat has made the refused call', 'action', 1],
    ['the refused call was compensated', 'compensate', 0],
  ])('does not run if %s meanwhile', async (_, op, amount) => {
    const slow = deliver('action', async (branch) => {
      await bank.fail(branch, REFUSAL).catch(() => undefined);
      // Outside a handler, a call ignores a pending refusal, as those of older barriers do.
      await bank.call(request(op), 1);
      await bank.call(branch, 10).catch(() => undefined);
    });
    await expect(slow).rejects.toThrowErrorMatchingInlineSnapshot(
      `[Error: the refusal of a barrier call was not stored: another request has made or compensated the same call]`,
    );
    expect(await moved()).toBe(amount);
  });

  it('races with repeats that are not refused, and only one of the two pays', async () => {
    await Promise.allSettled([true, false, true, false].map((is) => deliver('action', pay(is))));
    const choice = await deliver('action', pay(false));
    expect(await moved()).toBe(choice === 'fallback' ? 10 : 1);
  });

  it('fails a compensation that would not undo it', async () => {
    await deliver('action', pay(true));
    await expect(deliver('compensate', (branch) => bank.call(branch, -10))).rejects.toThrow(
      'The compensate must make one barrier call for each',
    );
    await deliver('compensate', refund);
    expect(await moved()).toBe(0);
  });

  it('stores a bounded number of refusals, however often a compensation is repeated', async () => {
    await serve('action', (branch) => bank.fail(branch, REFUSAL));
    for (let repeat = 0; repeat < 6; repeat += 1)
      expect((await serve('compensate', (branch) => bank.call(branch, -1))).status).toBe(200);
    const fifthCall = request('action');
    while (fifthCall.barrierCount < 4) fifthCall.nextBarrierId();
    expect(await bank.call(fifthCall, 0)).toMatchObject({ kind: 'done' });
  });

  const serveAs = (type: string, op: string, handler: (branch: Branch) => Promise<unknown>) =>
    serveBranch(`gid=g${gids}&trans_type=${type}&branch_id=01&op=${op}`, handler);
  /** Falls back to a provider, which leaves no barrier row. */
  const payByCard = (isRefused: boolean, charge: () => unknown) => (branch: Branch) =>
    (isRefused ? bank.fail(branch, REFUSAL) : bank.call(branch, 1)).catch(charge);

  it.each([
    ['workflow', 'action', 'compensate'],
    ['saga', 'action', 'compensate'],
    ['tcc', 'try', 'cancel'],
  ])('BS2: blocks a repeat while the fallback of a %s is running', async (type, op, undo) => {
    const repeat = async () =>
      (
        await serveAs(
          type,
          op,
          payByCard(false, () => 'card'),
        )
      ).body;
    expect(await serveAs(type, op, payByCard(true, repeat))).toMatchObject({
      status: 200,
      body: expect.stringContaining('card') as string,
    });
    expect((await serveAs(type, undo, (branch) => bank.call(branch, -1))).status).toBe(200);
    expect(await moved()).toBe(0);
  });

  it.each([
    ['succeeds', () => 'card', 200],
    ['times out', () => Promise.reject(new Error('timeout')), 500],
  ])('BS2: stores the refusal in a saga whose declared fallback %s', async (_, charge, status) => {
    expect(
      (
        await serve('action&barrier_retried=1', (branch) =>
          payByCard(true, () => branch.declareFallback().then(charge))(branch),
        )
      ).status,
    ).toBe(status);
    expect(
      (
        await serve(
          'action',
          payByCard(false, () => 'card'),
        )
      ).body,
    ).toContain('card');
    expect((await serve('compensate', (branch) => bank.call(branch, -1))).status).toBe(200);
    expect(await moved()).toBe(0);
  });

  it('BS2: runs a refused call again if the cluster retries it', async () => {
    const retried = 'action&barrier_retried=1';
    expect((await serve(retried, (branch) => bank.fail(branch, REFUSAL))).status).toBe(409);
    expect((await serve(retried, payOnce)).status).toBe(200);
    expect(await moved()).toBe(1);
  });

  it('never refuses a repeat that skips the fallback to a provider', async () => {
    await serveAs(
      'workflow',
      'action',
      payByCard(true, () => 'card'),
    );
    expect(await serveAs('workflow', 'action', payOnce)).toMatchObject({
      status: 500,
      body: expect.stringContaining('catch FailureError itself') as string,
    });
  });

  it('fails a compensation that would not undo the fallback of a fallback', async () => {
    const refuse = (branch: Branch) => bank.fail(branch, REFUSAL);
    await serve('action', (branch) =>
      refuse(branch)
        .catch(() => refuse(branch))
        .catch(() => bank.call(branch, 10)),
    );
    expect((await serve('compensate', (branch) => bank.call(branch, -1))).status).toBe(500);
  });

  it("refuses every repeat of a workflow's refused step", async () => {
    for (const handler of [(branch: Branch) => bank.fail(branch, REFUSAL), payOnce, payOnce])
      expect((await serveAs('workflow', 'action', handler)).status).toBe(409);
    expect(await moved()).toBe(0);
  });

  it('is the only reason to store a refusal that is retried', async () => {
    await expect(deliver('action', (branch) => bank.fail(branch, REFUSAL))).rejects.toThrow(
      FailureError,
    );
    expect(await deliver('action', pay(false))).toBe('first choice');
    expect(await moved()).toBe(1);
  });
});

it('a fallback on SQLite after a refusal on Redis runs in the repeat', async ({ skip }) => {
  const server = await startRedis();
  if (server.kind === 'skipped') return skip(server.reason);
  const redis = await onRedis(new Redis(server.url), () => server.stop());
  const sqlite = await BANKS[0][1]();
  const pay = (branch: Branch) => redis.fail(branch, REFUSAL).catch(() => sqlite.call(branch, 10));
  try {
    await expect(deliver('action', pay)).rejects.toThrowErrorMatchingInlineSnapshot(
      `[Error: a SQLite barrier cannot wait until the refusal of an earlier call is stored. The retry of this request will continue]`,
    );
    await expect.poll(() => deliver('action', pay)).toMatchObject({ kind: 'done' });
    expect(await sqlite.balance()).toBe(110);
  } finally {
    await redis.close();
    await sqlite.close();
  }
});
