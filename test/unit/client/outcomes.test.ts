// `none` is said only if nothing was done, by anything in the call.

import { expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import {
  createClient,
  FailureError,
  InvalidRequestError,
  UnavailableError,
  WorkflowFailedError,
} from '../../../src/client/index.ts';
import { startServer, stopServers } from './lib/fake-dtm.ts';
import { begun, S, undoable, world } from './typed-workflows/world.ts';

const errorOf = (work: Promise<unknown>) =>
  work.then(
    () => 'no error',
    (error: unknown) => error,
  );

it('a TCC whose submit was never sent has made its tries', async () => {
  const { cluster } = await world();
  const abort = new AbortController();
  const run = cluster.client.tcc(
    async (tcc) => {
      await tcc.callBranch({ try: `${S}/try`, confirm: `${S}/confirm`, cancel: `${S}/cancel` });
      abort.abort();
    },
    { signal: abort.signal },
  );
  expect(await cluster.run(errorOf(run))).toMatchObject({ code: 'CANCELLED', outcome: 'unknown' });
});

it('a positional workflow that stops at a mistake has made its earlier steps', async () => {
  const { cluster } = await world();
  const engine = cluster.client
    .workflows({ callback: 'http://program/' })
    .register('w', async (run) => {
      await run.newBranch().call({ url: `${S}/pay` });
      await run.newBranch().call({ url: `${S}/ship`, payload: Number.NaN });
      return undefined;
    });
  expect(await cluster.run(errorOf(engine.execute('w', 'g')))).toMatchObject({
    code: 'USAGE',
    outcome: 'unknown',
  });
});

it.each([
  [true, { code: 'UNAVAILABLE', outcome: 'unknown' }],
  [false, { code: 'FAILURE', outcome: 'none' }],
])(
  'a wait for another run says none only after its rollback. Cut off: %s',
  async (isCutOff, expected) => {
    const { cluster } = await world();
    let isDown = false;
    const headers = () => {
      if (isDown) throw new UnavailableError('connection refused', 'none');
      return {};
    };
    const execute = (client = cluster.client) =>
      errorOf(
        client
          .workflows({ callback: 'http://program/' })
          .register('w', async (run) => {
            await run
              .newBranch()
              .onRollback(() => Promise.resolve())
              .call({ url: `${S}/pay` });
            await cluster.sleep('10s');
            throw new FailureError('no');
          })
          .execute('w', 'g'),
      );
    const first = execute();
    await cluster.skip('1s');
    const second = execute(cluster.newClient({ headers }));
    await cluster.skip('1s');
    isDown = isCutOff;
    expect(await cluster.run(second)).toMatchObject(expected);
    await cluster.run(first);
  },
);

it('a positional workflow that was stopped by force has made its steps', async () => {
  const rollback_reason = 'force stopped by alice';
  const dtm = await startServer(() => ({
    body: { progresses: [], transaction: { status: 'failed', rollback_reason } },
  }));
  onTestFinished(stopServers);
  const engine = createClient({ endpoints: [dtm.url] })
    .workflows({ callback: 'http://program/' })
    .register('w', async () => undefined);
  expect(await errorOf(engine.execute('w', 'g'))).toMatchObject({
    code: 'FAILURE',
    outcome: 'unknown',
  });
});

it('a positional workflow that has expired has made its steps', async () => {
  const { cluster } = await world();
  const engine = cluster.client
    .workflows({ callback: '' })
    .register('w', () => Promise.reject(new Error('crash')));
  await cluster.run(errorOf(engine.execute('w', 'g')));
  await cluster.skip('7d');
  await cluster.skip('1h');
  expect(await cluster.run(errorOf(engine.execute('w', 'g')))).toMatchObject({
    code: 'FAILURE',
    outcome: 'unknown',
  });
});

it('a wait for a result that is given up says nothing about the workflow', async () => {
  const at = await world();
  const handle = await begun(at, (flow) =>
    flow.call('pay', undoable('pay')).then(() => flow.sleep('nap', '1d')),
  );
  await at.cluster.skip('1m');
  const abort = new AbortController();
  const waiting = errorOf(handle.result({ signal: abort.signal }));
  await at.cluster.skip('1h');
  abort.abort();
  expect(await at.cluster.run(waiting)).toMatchObject({ code: 'CANCELLED', outcome: 'unknown' });
});

it.each([
  [true, { kind: 'stopped', outcome: 'unknown' }],
  [false, { kind: 'cancelled', outcome: 'none' }],
])('the steps of a failed workflow stand only after a force stop: %s', (isForced, expected) => {
  expect(new WorkflowFailedError('g', 'cancelled', isForced)).toMatchObject(expected);
});

it.each([
  ['an object', { sent: 1 }, 'not object: use JSON.stringify'],
  ['binary over HTTP', Uint8Array.of(0xff), 'not UTF-8'],
  ['too large', 'x'.repeat(4 * 1024 * 1024), 'is not repeated'],
])('a positional step whose result is %s is not repeated', async (_, result, message) => {
  const { cluster } = await world();
  let mailCount = 0;
  const engine = cluster.client
    .workflows({ callback: 'http://program/' })
    .register('w', async (run) => {
      await run.newBranch().do(async () => {
        mailCount += 1;
        return result as never;
      });
      return undefined;
    });
  for (let attempt = 0; attempt < 2; attempt += 1) {
    expect(await cluster.run(errorOf(engine.execute('w', 'g')))).toMatchObject({
      message: expect.stringContaining(message) as string,
      outcome: 'unknown',
    });
    await cluster.skip('5m');
  }
  expect(mailCount).toBe(1);
});

/** Runs five steps twice. Returns the calls that were made. */
async function filled(rowsMax: number, result: (isLast: boolean) => string): Promise<string[]> {
  const { cluster } = await world({ 'transactions.rowsMax': rowsMax });
  const calls: string[] = [];
  const engine = cluster.client
    .workflows({ callback: 'http://program/' })
    .register('w', async (run) => {
      for (let step = 1; step <= 5; step += 1) {
        await run
          .newBranch({ name: `s${step}` })
          .onRollback(async () => void calls.push(`undo ${step}`))
          .do(async () => {
            calls.push(`do ${step}`);
            return result(step === 5);
          });
      }
      return undefined;
    });
  await cluster.run(errorOf(engine.execute('w', 'g')));
  await cluster.run(errorOf(engine.execute('w', 'g')));
  return calls;
}

/** Four of these leave room for the start of a step, but not for a mark. */
const mebibyte = (): string => 'x'.repeat(1024 * 1024 - 100);

const DONE = ['do 1', 'do 2', 'do 3', 'do 4', 'do 5'];

it.each([
  ['short', 'ok'],
  ['long', 'x'.repeat(769)],
])('a positional step that takes the last row is not repeated: %s result', async (_, result) => {
  expect(await filled(10, (isLast) => (isLast ? result : ''))).toEqual(DONE);
});

it('a positional step is not repeated when the results before it have taken all bytes', async () => {
  expect(await filled(100, mebibyte)).toEqual(DONE);
});

it('a full positional workflow records a refusal, and each rollback', async () => {
  const calls = await filled(10, (isLast) => {
    if (isLast) throw new FailureError('no'.repeat(1_000));
    return '';
  });
  expect(calls).toEqual([...DONE, 'undo 4', 'undo 3', 'undo 2', 'undo 1']);
});

it.each([
  ['result', () => 'ok', DONE],
  [
    'refusal',
    () => {
      throw new FailureError('no');
    },
    [...DONE, 'undo 4', 'undo 3', 'undo 2', 'undo 1'],
  ],
])('a full positional workflow records a %s whose rejection is wordy', async (_, end, calls) => {
  // As a proxy may answer, in characters of three bytes.
  const rejection = new InvalidRequestError('€'.repeat(1_000), 'none');
  const register = vi.spyOn(HttpCoordinator.prototype, 'registerBranch');
  onTestFinished(() => register.mockRestore());
  const result = (isLast: boolean): string => {
    if (!isLast) return '';
    register.mockRejectedValueOnce(rejection);
    return end();
  };
  expect(await filled(10, result)).toEqual(calls);
  expect(register.mock.settledResults).toContainEqual({ type: 'rejected', value: rejection });
});
