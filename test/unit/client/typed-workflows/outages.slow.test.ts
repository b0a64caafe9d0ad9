// What a workflow makes of the time in which its program was down, or kept dying.

import { describe, expect, it } from 'vitest';
import type { StrictFlow } from '../../../../src/client/index.ts';
import { begun, S, undoable, workflowOf, world } from './world.ts';

const signal = (flow: StrictFlow, key: string) => flow.waitFor('go', { key }).then(() => key);
const sleep = (flow: StrictFlow, hours: number) =>
  flow.sleep(`h${hours}`, `${hours}h`).then(() => `h${hours}`);

describe.each([true, false])(
  'signals and timers arrive in the order of their times; down: %s',
  (isDown) => {
    const gather = (flow: StrictFlow) =>
      Promise.race([
        Promise.all(['a', 'b'].map((key) => signal(flow, key))).then(() => 'all'),
        sleep(flow, 4),
      ]);
    const inTurn = (flow: StrictFlow) =>
      Promise.race([signal(flow, 'a').then(() => signal(flow, 'b')), sleep(flow, 4)]);
    const afterSleep = (flow: StrictFlow) =>
      Promise.race([sleep(flow, 2).then(() => signal(flow, 'a')), sleep(flow, 4)]);
    const afterFullCheckpoint = (flow: StrictFlow) =>
      Promise.race([
        signal(flow, 'a').then(() => {
          const next = signal(flow, 'b');
          void flow.call('large', undoable('large', 'x'.repeat(300_000)));
          return next;
        }),
        sleep(flow, 4),
      ]);

    it.each<[string, (flow: StrictFlow) => Promise<string>, Record<string, number>, string]>([
      ['the last of all is late', gather, { a: 1, b: 5 }, 'h4'],
      ['the last of all is in time', gather, { a: 1, b: 3 }, 'all'],
      ['the second wait gets a late one', inTurn, { a: 1, b: 5 }, 'h4'],
      ['the second wait gets an early one', inTurn, { b: 1, a: 3 }, 'b'],
      ['a wait after a sleep gets one in time', afterSleep, { a: 3 }, 'a'],
      ['a wait after a sleep gets an early one', afterSleep, { a: 1 }, 'a'],
      ['a wait after a sleep gets a late one', afterSleep, { unused: 1, a: 5 }, 'h4'],
      ['a full checkpoint comes before one in time', afterFullCheckpoint, { a: 1, b: 3 }, 'b'],
    ])('%s', async (_, race, hours, succeeded) => {
      const at = await world();
      const run = async (flow: StrictFlow) => (await Promise.all([race(flow), sleep(flow, 9)]))[0];
      await begun(at, run);
      await at.cluster.skip('1m');
      if (isDown) at.crash();
      const handle = at.cluster.client.workflow(workflowOf(run), 'g');
      for (let hour = 1; hour <= 6; hour++) {
        await at.cluster.skip('1h');
        for (const [key, due] of Object.entries(hours))
          if (due === hour) await at.cluster.run(handle.signal('go', 1, { key }));
      }
      at.deploy(workflowOf(run));
      expect(await at.failure(handle)).toEqual({ succeeded });
    });
  },
);

describe('a step that takes its worker down', () => {
  async function deadly(options: Parameters<StrictFlow['step']>[2]) {
    const at = await world();
    const starts: { attempt: number; atMs: number }[] = [];
    const run = (flow: StrictFlow) =>
      flow.step(
        'render',
        (_, { attempt }) => {
          starts.push({ attempt, atMs: at.cluster.now().getTime() });
          at.deploy(workflowOf(run));
        },
        options,
      );
    await begun(at, run);
    return { ...at, starts, handle: at.cluster.client.workflow(workflowOf(run), 'g') };
  }

  it.each([
    // The first three losses may be another workflow's fault.
    [2, [1, 2, 3, 4, 5]],
    [1, [1]],
  ])('uses up its %i attempts, and is compensated', async (maxAttempts, attempts) => {
    const { starts, handle, failure, calls } = await deadly({
      retry: { maxAttempts },
      compensate: { url: `${S}/undo`, payload: {} },
    });
    expect(await failure(handle)).toMatchObject({ kind: 'exhausted', step: 'render' });
    expect([starts.map(({ attempt }) => attempt), calls()]).toEqual([
      attempts,
      ['compensate render'],
    ]);
  });

  it('is shown as the error, and is repeated up to an hour later in the end', async () => {
    const { cluster, starts, handle } = await deadly({ compensate: false });
    await cluster.skip('5h');
    expect((await cluster.run(handle.status())).error).toContain('lost its lease');
    const gapsS = starts
      .slice(1)
      .map(({ atMs }, at) => Math.round((atMs - starts[at]!.atMs) / 1_000) - 15);
    const fullS = [0, 10, 20, 40, 80, 160, 320, 640, 1_280, 2_560, 3_600, 3_600, 3_600];
    for (const [at, full] of fullS.entries()) {
      expect(gapsS[at]).toBeGreaterThanOrEqual(full / 2);
      expect(gapsS[at]).toBeLessThanOrEqual(full);
    }
  });
});

it('a cancelled workflow does not end before its running step', async () => {
  const at = await world();
  const log: string[] = [];
  at.answers.set('/slow', () => at.cluster.sleep('4s').then(() => Response.json(log.push('step'))));
  const handle = await begun(at, (flow) =>
    flow.call('slow', { url: undoable('slow').url, compensate: false }),
  );
  await at.cluster.skip('1s');
  await at.cluster.run(handle.cancel());
  await at.cluster.ended('g');
  expect(log).toEqual(['step']);
});
