import { setImmediate as nextTurn } from 'node:timers/promises';
import Database from 'libsql';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Branch, barrierSchema, createWorkflow, sqliteBarrier } from '../../../src/client/index.ts';
import {
  type ExplorationError,
  explore,
  type FailureKind,
  type Scenario,
  type TestCluster,
} from '../../../src/testing/index.ts';
import { handlerOf } from '../../support/shop.ts';

/** `/add?n=…` adds n to the total, once. `isGuarded` false: every time. */
function bankOn(cluster: TestCluster, isGuarded = true) {
  const database = new Database(':memory:');
  database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE moves (amount)`);
  const barrier = sqliteBarrier(database);
  const insert = (amount: number) => database.prepare('INSERT INTO moves VALUES (?)').run([amount]);
  const move = (branch: Branch, amount: number): void => {
    if (isGuarded) barrier.call(branch, () => insert(amount));
    else insert(amount);
  };
  cluster.serve('http://bank/add', handlerOf(move));
  cluster.serve(
    'http://bank/undo',
    handlerOf((branch, amount: number) => move(branch, -amount)),
  );
  cluster.serve(
    'http://bank/confirm',
    handlerOf(() => undefined),
  );
  cluster.serve(
    'http://bank/check',
    handlerOf((branch) => barrier.queryPrepared(branch)),
  );
  const amounts = () => database.prepare('SELECT amount FROM moves').pluck().all() as number[];
  const total = () => amounts().reduce((sum, amount) => sum + amount, 0);
  return { move, total, barrier, insert, close: () => database.close() };
}

type Bank = ReturnType<typeof bankOn>;
type Transaction = Scenario<Bank>['transaction'];

const [ADD, UNDO] = ['http://bank/add', 'http://bank/undo'];
const saga =
  (concurrent: boolean): Transaction =>
  ({ client }) =>
    client
      .saga({ concurrent })
      .add({ action: ADD, compensate: UNDO, payload: 1 })
      .add({ action: ADD, compensate: UNDO, payload: 10 })
      .submit();

const tcc =
  (options: { readonly barrier?: boolean } = {}): Transaction =>
  ({ client }) =>
    client.tcc(async (tries) => {
      const branch = { try: ADD, confirm: 'http://bank/confirm', cancel: UNDO, ...options };
      for (const payload of [1, 10]) await tries.callBranch({ ...branch, payload });
    });

/** Each adds 11, or nothing. */
const TRANSACTIONS = {
  saga: saga(false),
  'concurrent saga': saga(true),
  tcc: tcc(),
  message: async ({ client }, bank) => {
    const message = client.msg().add({ action: ADD, payload: 10 });
    await message.prepare('http://bank/check');
    bank.barrier.call(
      new Branch({ gid: message.gid, transactionType: 'msg', branchId: '00', op: 'msg' }),
      () => bank.insert(1),
    );
    await message.submit();
  },
  'message on commit': ({ client }, bank) =>
    client
      .msg()
      .add({ action: ADD, payload: 10 })
      .sendOnCommit({ id: 'm', barrier: bank.barrier, checkBack: 'http://bank/check' }, () =>
        bank.insert(1),
      ),
  'saga on commit': ({ client }, bank) =>
    client
      .saga({ gid: 'g' })
      .add({ action: ADD, compensate: UNDO, payload: 11 })
      .startOnCommit({ barrier: bank.barrier, checkBack: 'http://bank/check' }, () => undefined),
  "dtm's workflow": (cluster, bank) => {
    const workflows = cluster.client.workflows({ callback: 'http://app/resume' });
    const execute: Parameters<typeof workflows.register>[1] = async (run) => {
      const local = (amount: number) => (branch: Branch) =>
        Promise.resolve()
          .then(() => bank.move(branch, amount))
          .then(() => undefined);
      await run.newBranch().onRollback(local(-1)).do(local(1));
      await run.newBranch().onRollback(local(-10)).call({ url: ADD, payload: 10 });
      return undefined;
    };
    workflows.register('w', execute, { compensateFailedBranch: true });
    cluster.serve('http://app', async ({ url }) => {
      const answer = await workflows.serveCallback(url, new Uint8Array());
      return new Response(answer.body, answer);
    });
    return workflows.execute('w', 'g');
  },
} satisfies Record<string, Transaction>;

function scenario(transaction: Transaction, more: Partial<Scenario<Bank>> = {}): Scenario<Bank> {
  return {
    setup: (cluster) => bankOn(cluster),
    transaction,
    invariant: (bank, { status }) => bank.total() === (status === 'succeed' ? 11 : 0),
    teardown: (bank) => bank.close(),
    ...more,
  };
}

const reportOf = (exploring: Promise<unknown>): Promise<ExplorationError> =>
  exploring.then(
    () => expect.unreachable('nothing was found'),
    (error: unknown) => error as ExplorationError,
  );
const kindsOf = ({ failures }: ExplorationError) => failures.map(({ kind }) => kind);

type Body = Parameters<typeof createWorkflow>[0]['run'];

function workflowOn(cluster: TestCluster, run: Body, options: { gid?: string } = { gid: 'g' }) {
  const workflow = createWorkflow({ name: 'w', run });
  const worker = cluster.client.worker({ callback: 'http://app/resume', workflows: [workflow] });
  cluster.serve('http://app', async ({ url }) => {
    const answer = await worker.serveCallback(url);
    return new Response(answer.body, answer);
  });
  return worker.start(workflow, undefined, options);
}

describe.each(Object.entries(TRANSACTIONS))('a %s', (_name, transaction) => {
  it('IN1: with barriers survives any two failures', { timeout: 600_000 }, async () => {
    expect(await explore(scenario(transaction))).toMatchObject({ depth: 2, isComplete: true });
  });

  it('without them is caught by one', async () => {
    const setup = (cluster: TestCluster) => bankOn(cluster, false);
    const report = await reportOf(explore(scenario(transaction, { setup })));
    expect(report).toMatchObject({ problem: 'invariant', failures: [expect.anything()] });
  });
});

describe('the failures', () => {
  const only = (kind: FailureKind, transaction: Transaction) =>
    reportOf(
      explore(
        scenario(transaction, {
          setup: (cluster) => bankOn(cluster, false),
          allow: (failure) => failure.kind === kind,
        }),
      ),
    );

  it('repeat a call after a crash of the leader', async () => {
    const { story } = await only('leader-crash', TRANSACTIONS.saga);
    expect(story.join('\n')).toMatch(
      /leader crashes before it learns.*\n.*calls the action.*again/,
    );
  });

  it('repeat a step after a crash of the program', async () => {
    const { story } = await only('program-crash', TRANSACTIONS["dtm's workflow"]);
    expect(story.join('\n')).toContain('The program runs the code of step 01 again.');
  });

  it('IN2: never repeat a try, and never refuse a message or a call that was served', async () => {
    const invariant: Scenario<Bank>['invariant'] = (_bank, { failures }) => {
      const [first, second] = failures;
      const isSame = first?.branchId === second?.branchId && first?.op === second?.op;
      return !(isSame && first?.kind === 'lost-response' && second?.kind === 'refusal');
    };
    await explore(scenario(TRANSACTIONS.saga, { invariant, allow: ({ op }) => op === 'action' }));
    const refusals = { allow: ({ kind }: { kind: FailureKind }) => kind === 'refusal' };
    await expect(explore(scenario(TRANSACTIONS.message, refusals))).rejects.toThrow(
      'no failure was tried',
    );
    let tries: readonly string[] = [];
    const setup = (cluster: TestCluster) => ({ ...bankOn(cluster), cluster });
    await explore({
      // The client retries none of these tries, so any repeat would be the explorer's.
      ...scenario(tcc({ barrier: false }), { depth: 1 }),
      setup,
      invariant({ cluster }: ReturnType<typeof setup>) {
        tries = cluster.calls.filter(({ op }) => op === 'try').map(({ branchId }) => branchId);
        return new Set(tries).size === tries.length;
      },
    });
    expect(tries).toEqual(['01', '02']);
  });

  it('find a race between a call and its repeat', async () => {
    const setup = (cluster: TestCluster) => {
      const bank = bankOn(cluster);
      const done = new Set<string>();
      cluster.serve(
        ADD,
        handlerOf(async ({ branchId }, amount: number) => {
          if (done.has(branchId)) return;
          bank.insert(amount);
          await nextTurn();
          done.add(branchId);
        }),
      );
      return bank;
    };
    const allow = ({ kind }: { kind: FailureKind }) => kind !== 'refusal';
    const report = await reportOf(explore(scenario(TRANSACTIONS.saga, { setup, allow })));
    expect(kindsOf(report)).toEqual(['concurrent']);
  });

  it('find a write that a crash separates from its transaction', async () => {
    const transaction: Transaction = ({ client }, bank) => {
      bank.insert(1);
      return client.msg().add({ action: ADD, payload: 10 }).submit();
    };
    expect(kindsOf(await reportOf(explore(scenario(transaction))))).toEqual([
      'early-program-crash',
    ]);
  });

  it('find a step without a compensation that an outage lets time out', async () => {
    const transaction: Transaction = ({ client }) =>
      client
        .saga({ timeoutToFailSeconds: 600 })
        .add({ action: ADD, compensate: '', payload: 1 })
        .add({ action: ADD, compensate: UNDO, payload: 10 })
        .submit();
    const allow = ({ kind }: { kind: FailureKind }) => kind !== 'refusal';
    expect(kindsOf(await reportOf(explore(scenario(transaction, { allow }))))).toEqual(['outage']);
  });

  it('find a random value that only a crash replays', async () => {
    const transaction: Transaction = (cluster, bank) =>
      workflowOn(cluster, async (flow) => {
        const share = Math.floor(Math.random() * 2 ** 40);
        await flow.step('a', (branch) => Promise.resolve().then(() => bank.move(branch, share)), {
          compensate: false,
        });
        await flow.step(
          'b',
          (branch) => Promise.resolve().then(() => bank.move(branch, 11 - share)),
          { compensate: false },
        );
      });
    const allow = ({ kind }: { kind: FailureKind }) => kind === 'program-crash';
    const report = await reportOf(explore(scenario(transaction, { allow })));
    expect(report.failures).toMatchObject([{ kind: 'program-crash', branchId: 'a' }]);
  });

  it('leave parallel steps and compensations in code intact', async () => {
    const transaction: Transaction = async (cluster, bank) => {
      const local = (amount: number) => (branch: Branch) =>
        nextTurn().then(() => bank.move(branch, amount));
      const handle = await workflowOn(cluster, async (flow) => {
        await Promise.all([
          flow.step('a', local(1), { compensate: local(-1) }),
          flow.call('b', { url: ADD, payload: 10, compensate: { url: UNDO } }),
        ]);
      });
      await handle.result();
    };
    expect(await explore(scenario(transaction, { depth: 1 }))).toMatchObject({ isComplete: true });
  });
});

describe('a typed workflow', () => {
  const adding = (bank: Bank, amount: number) => (branch: Branch) =>
    Promise.resolve().then(() => bank.move(branch, amount));
  const only = (kind: FailureKind): Partial<Scenario<Bank>> => ({
    allow: (failure) => failure.kind === kind,
  });
  const undone = { url: ADD, payload: 11, compensate: { url: UNDO } };

  it.each<[string, (bank: Bank) => Body]>([
    [
      'during the action',
      () => (flow) => flow.call('a', { url: ADD, payload: 11, compensate: false }),
    ],
    [
      'during the code of step a',
      (bank) => (flow) => flow.step('a', adding(bank, 11), { compensate: false }),
    ],
    [
      'while it waits',
      (bank) => async (flow) => {
        await flow.sleep('first', '1h');
        await flow.step('a', adding(bank, 11), { compensate: false });
      },
    ],
  ])('is cancelled %s', async (words, bodyOf) => {
    const transaction: Transaction = (cluster, bank) => workflowOn(cluster, bodyOf(bank));
    const invariant: Scenario<Bank>['invariant'] = (_bank, { status }) => status === 'succeed';
    const cancelled = scenario(transaction, { ...only('cancel'), invariant });
    const { failures, story, seed } = await reportOf(explore(cancelled));
    expect(failures[0]?.text).toContain(`The workflow is cancelled ${words}`);
    // The step has no compensation, so it remains once it has begun.
    const end =
      words === 'while it waits' ? 'is rolled back' : 'has failed, and some of its steps remain';
    expect(story.at(-1)).toBe(`The transaction ${end}: cancelled: by the test`);
    await expect(explore({ ...cancelled, seed })).rejects.toThrow(words);
  });

  it('needs a compensation for its last step, unless it is never cancelled', async () => {
    const transaction: Transaction = (cluster) =>
      workflowOn(cluster, (flow) => flow.call('a', { url: ADD, payload: 11, compensate: false }));
    expect(kindsOf(await reportOf(explore(scenario(transaction))))).toEqual(['cancel']);
    await explore(scenario(transaction, { depth: 1, allow: ({ kind }) => kind !== 'cancel' }));
  });

  it.each<[string, Body]>([
    ['step', (flow) => flow.step('a', () => Promise.resolve(1), { compensate: false })],
    ['sleep', (flow) => flow.sleep('a', '1h')],
  ])('repeats the code behind its last %s after a crash', async (_name, last) => {
    const transaction: Transaction = (cluster, bank) =>
      workflowOn(cluster, async (...given) => {
        await last(...given);
        bank.insert(11);
      });
    const invariant = (bank: Bank) => bank.total() <= 11;
    const report = await reportOf(explore(scenario(transaction, { invariant })));
    expect(kindsOf(report)).toEqual(['early-program-crash']);
  });

  it('runs twice if its start is repeated without a gid', async () => {
    const starting = (options: { gid?: string }) =>
      scenario(
        (cluster) => workflowOn(cluster, (flow) => flow.call('a', undone), options),
        only('program-crash'),
      );
    await expect(explore(starting({}))).rejects.toThrow('It gives no gid');
    expect(await explore(starting({ gid: 'g' }))).toMatchObject({ isComplete: true });
  });

  it('must succeed in some run', async () => {
    const misspelt = { ...undone, url: 'http://bank/ad', retry: { maxAttempts: 2 } };
    const doomed = scenario(
      (cluster) => workflowOn(cluster, (flow) => flow.call('a', misspelt)),
      only('refusal'),
    );
    await expect(explore(doomed)).rejects.toThrow(
      /no transaction has succeeded.*no service at http:..bank.ad/s,
    );
    const { runs, outcomes } = await explore({ ...doomed, mustSucceed: false });
    expect(outcomes).toEqual({ succeeded: 0, rolledBack: runs, other: 0 });
  });

  it('is not stuck because it wakes often, but is if it keeps throwing', async () => {
    const running = (body: Body) =>
      explore(
        scenario((cluster) => workflowOn(cluster, body), {
          depth: 0,
          attemptsMax: 3,
          invariant: () => true,
        }),
      );
    const hours = [1, 2, 3, 4, 5, 6];
    const { summary } = await running(async (flow) => {
      for (const hour of hours) await flow.sleep(`serial-${hour}`, '1h');
      await Promise.all(hours.map((hour) => flow.sleep(`parallel-${hour}`, hour * 3_600_000)));
    });
    expect(summary).toMatch(/No failure was tried.*1 run: 1 succeeded, 0 rolled back/);
    const throwing = running(async (flow) => {
      await flow.sleep('a', '1h');
      throw new RangeError('oops');
    });
    await expect(throwing).rejects.toThrow('the callback http://app/resume was tried 3 times');
  });

  it('is checked only when the steps that it has doubted are compensated', async () => {
    const transaction: Transaction = (cluster, bank) =>
      workflowOn(cluster, (flow) =>
        flow
          .step('a', adding(bank, 11), {
            compensate: async () => {
              await cluster.sleep('2s');
              bank.insert(100);
            },
          })
          .catch(() => flow.call('b', undone)),
      );
    const ends: unknown[] = [];
    await explore(
      scenario(transaction, {
        allow: ({ kind, branchId, op }) =>
          branchId === 'a' && op === 'action' && (kind === 'lost-request' || kind === 'refusal'),
        invariant(bank, { status, failures }) {
          if (failures[1]?.kind === 'refusal') ends.push([status, bank.total()]);
        },
      }),
    );
    expect(ends).toEqual([['succeed', 111]]);
  });
});

describe('a search', () => {
  it('sees both transactions of a gid that is repeated after its retention', async () => {
    const transaction: Transaction = async (cluster) => {
      const submit = () =>
        cluster.client
          .saga({ gid: 'g' })
          .add({ action: ADD, compensate: UNDO, payload: 11 })
          .submit();
      await submit();
      await cluster.skip('2d');
      await submit();
    };
    const { story } = await reportOf(
      explore(scenario(transaction, { invariant: (_bank, all) => all.transactions.length === 1 })),
    );
    expect(story.slice(-2)).toEqual([
      'Transaction 1 has succeeded.',
      'Transaction 2 has succeeded.',
    ]);
  });

  function warnings() {
    const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    onTestFinished(() => spy.mockRestore());
    return spy;
  }

  it('says when a bound has cut it short', async () => {
    const warned = warnings();
    const result = await explore(scenario(TRANSACTIONS.saga, { runsMax: 30 }));
    expect(result).toMatchObject({ runs: 30, depth: 1, isComplete: false });
    expect(result.summary).toContain('stopped by runsMax');
    expect(warned).toHaveBeenCalledWith(result.summary, 'ExplorationWarning');
  });

  it('says when the runs differ', async () => {
    warnings();
    let runs = 0;
    const transaction: Transaction = (cluster, bank) =>
      ++runs === 1 ? TRANSACTIONS.saga(cluster, bank) : TRANSACTIONS.message(cluster, bank);
    const { summary } = await explore(scenario(transaction, { depth: 1 }));
    expect(summary).toContain('does not make the same calls in every run');
  });

  it('reports a workflow that waits for ever, and a function that throws', async () => {
    const waiting: Transaction = (cluster) =>
      workflowOn(cluster, (flow) => flow.sleep('long', '100d'));
    const { problem, message } = await reportOf(explore(scenario(waiting)));
    expect([problem, message]).toEqual(['never-ends', expect.stringContaining('`within`')]);
    const throwing = () => Promise.reject(new RangeError('oops'));
    await expect(explore(scenario(throwing))).rejects.toThrow('function throws RangeError: oops');
  });

  it('blames a setup that leaves old state, and not a failure', async () => {
    let shared: Bank | undefined;
    const setup = (cluster: TestCluster) => {
      const bank = bankOn(cluster);
      bank.insert(shared?.total() ?? 0);
      shared = bank;
      return bank;
    };
    const stale = scenario(TRANSACTIONS.saga, { setup, teardown: () => undefined });
    await expect(explore(stale)).rejects.toThrow('must give each run fresh state');
  });

  it.each([
    [{ seed: 'x' }, 'seed must come from a report'],
    [{ seed: '99a' }, 'does not fit'],
    [{ depth: -1 }, 'depth must be an integer from 0'],
    [{ invariant: undefined }, 'invariant must be a function'],
    [{ allow: () => undefined }, 'allow must return true or false, got undefined'],
    [{ allow: () => Promise.resolve(false) }, 'allow must return true or false'],
    [{ allow: () => false }, 'no failure was tried'],
    [{ mustSucceed: 'no' }, 'mustSucceed must be true or false'],
    [{ maxRuns: 1 }, 'unknown option "maxRuns"'],
    [{ transaction: () => Promise.resolve() }, 'has begun no transaction'],
  ])('rejects %o', async (more, words) => {
    await expect(explore(scenario(TRANSACTIONS.saga, more as never))).rejects.toThrow(words);
  });
});
