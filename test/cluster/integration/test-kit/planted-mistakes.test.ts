import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import * as kitSource from '../../../../src/testing/index.ts';
import { ExplorationError, explore } from '../../../../src/testing/index.ts';
import { type Mistake, orderScenario } from '../../../support/shop.ts';

const CHARGE = 'the action http://payments/charge (step charge)';

const REPORTS: Readonly<Record<Mistake, readonly [string, ...string[]]>> = {
  'no barrier': [
    'After 1 failure, the invariant does not hold: 1 sold for 30, but 60 paid',
    `The response to ${CHARGE} is lost.`,
  ],
  'compensation is not idempotent': [
    'After 2 failures, the invariant does not hold: 0 sold for 30, but -30 paid',
    'The code of step confirm is refused.',
    'The response to the compensation http://payments/refund (step charge) is lost.',
  ],
  'compensation fails when there is nothing to undo': [
    'After 1 failure, the transaction does not end: the compensation http://payments/refund (step charge) was tried 100 times',
    'The action http://payments/charge (step charge) is refused.',
  ],
  'late action': [
    'After 2 failures, the invariant does not hold: 0 sold, but 9 of 10 in stock',
    'The action http://stock/reserve (step reserve) is delayed in the network, and its caller gives up.',
    'The action http://stock/reserve (step reserve) is refused.',
  ],
  // Waiting for the approval is enough to cause a replay.
  'unrecorded random value': ['step reserve is on record with another method, path, payload'],
  'lost result': [
    'After 1 failure, the invariant does not hold: the receipt lacks the payment',
    `The response to ${CHARGE} is lost.`,
  ],
};

async function reportOf(exploring: Promise<unknown>): Promise<ExplorationError> {
  const error = await exploring.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ExplorationError);
  return error as ExplorationError;
}

/** Without the ids that differ from run to run. */
const general = (story: readonly string[]) => story.map((line) => line.replace(/[\w-]{36}/g, 'ID'));

describe('an order service', { timeout: 600_000 }, () => {
  it.each(Object.keys(REPORTS) as Mistake[])('is caught with: %s', async (mistake) => {
    const [headline, ...failures] = REPORTS[mistake];
    const report = await reportOf(explore(orderScenario(mistake)));
    expect(report.message).toContain(headline);
    expect(report.failures.map(({ text }) => text)).toEqual(failures);
    const { seed } = report;
    expect(report.message).toContain(`Replay it with seed: '${seed}'.`);
    const replayed = await reportOf(explore({ ...orderScenario(mistake), seed }));
    expect(general(replayed.story)).toEqual(general(report.story));
    expect(await explore({ ...orderScenario(), seed })).toMatchObject({ runs: 1 });
  });

  // With the jitter of these gids, a callback is due just when a leap of time has ended the lease.
  it.each(['g120', 'g141', 'g158'])('is not taken for stuck in an outage of %s', async (gid) => {
    const result = await explore({
      ...orderScenario(),
      async transaction(_cluster, { order, worker }) {
        const handle = await worker.start(order, undefined, { gid });
        await handle.signal('approval', true);
      },
      seed: '4c-8o',
    });
    expect(result.summary).toContain('keeps failing');
  });

  it('passes without a mistake', async () => {
    expect(await explore(orderScenario())).toMatchObject({ depth: 2, isComplete: true });
  });
});

// The build writes the entry points of `assent/testing`, so a test of its source does not see them.
it.each(['import', 'require'])('%s gives every export of the test kit', (load) => {
  const program = `Promise.resolve(${load}('assent/testing')).then((kit) =>
    console.log(Object.keys(kit).filter((name) => kit[name] !== undefined).sort().join()))`;
  const printed = execFileSync(process.execPath, ['-e', program], { cwd: import.meta.dirname });
  expect(printed.toString().trim()).toBe(Object.keys(kitSource).sort().join());
});
