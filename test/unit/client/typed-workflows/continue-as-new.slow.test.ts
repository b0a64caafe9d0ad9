// Workflows without an end: continueAsNew (continuation.ts CN1 to continuation.ts CN3), dates, and
// repeatable signals (signal-slots.ts SS1, signal-slots.ts SS2).

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import {
  createWorkflow,
  repeatable,
  type StrictFlow,
  typed,
  type Workflow,
} from '../../../../src/client/index.ts';
import { operatorOf } from './operator.ts';
import { S, status, undoable, type World, world } from './world.ts';

const signals = { note: repeatable(z.number()), once: typed<string>() };
type Run<Result> = (flow: StrictFlow<typeof signals, number>, count: number) => Promise<Result>;

const loopOf = <Result>(run: Run<Result>) =>
  createWorkflow({ name: 'loop', input: z.int(), signals, run });

async function started<Result>(at: World, run: Run<Result>, ...others: Workflow[]) {
  const workflow = loopOf(run);
  await at.cluster.run(at.deploy(workflow, ...others).start(workflow, 1, { gid: 'g' }));
  return at.cluster.client.workflow(workflow, 'g');
}

const billing: Run<number> = async (flow, month) => {
  await flow.call('charge', undoable('charge'));
  await flow.sleep('month', '1h');
  return month < 3 ? await flow.continueAsNew(month + 1) : month;
};

describe('continueAsNew', () => {
  it('runs the same steps again under new branch ids, behind the same handle', async () => {
    const at = await world();
    const handle = await started(at, billing);
    expect(await at.cluster.run(handle.result())).toBe(3);
    expect(at.calls()).toEqual(['action charge', 'action charge~2', 'action charge~3']);
    expect(await at.cluster.run(at.cluster.client.query('g~2'))).toMatchObject({
      status: 'succeed',
    });
  });

  it('takes a repeated start for the same workflow', async () => {
    const at = await world();
    await started(at, billing);
    await at.cluster.skip('90m');
    await at.cluster.run((await started(at, billing)).result());
    expect(at.calls()).toHaveLength(3);
  });

  it('is a commit point', async () => {
    const at = await world();
    const handle = await started(at, billing);
    await at.cluster.skip('90m');
    at.crash();
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({
      outcome: 'unknown',
      message: 'workflow g was rolled back to the start of its run 2: cancelled',
    });
    expect(at.calls().slice(2)).toEqual(['compensate charge~2']);
  });

  it('gives each run its own idempotency keys, and compensates in code under the right id', async () => {
    const at = await world();
    const seen: string[] = [];
    const handle = await started(at, async (flow, count) => {
      await flow.step(
        'pay',
        (branch, { idempotencyKey }) => seen.push(`${branch.branchId} ${idempotencyKey}`),
        {
          idempotency: 'key',
          compensate: ({ branchId }) => seen.push(`undo ${branchId}`),
        },
      );
      await (count < 2 ? flow.continueAsNew(count + 1) : flow.waitFor('once'));
    });
    await at.cluster.skip('1m');
    await at.cluster.run(handle.cancel());
    await at.cluster.ended('g');
    expect(seen.map((one) => one.split(' ')[0])).toEqual(['pay', 'pay~2', 'undo']);
    expect(seen[2]).toBe('undo pay~2');
    expect(new Set(seen.map((one) => one.split(' ')[1])).size).toBe(3);
  });

  it('still closes refused steps, with their own payloads, without waiting for a call', async () => {
    const at = await world();
    at.answers.set('/card', status(409));
    at.answers.set('/undo-card', status(500));
    const handle = await started(at, async (flow, count) => {
      await flow
        .call('card', undoable('card', { text: `${count}`.repeat(70_000) }))
        .catch(() => undefined);
      await (count < 3 ? flow.continueAsNew(count + 1) : flow.waitFor('once'));
    });
    await at.cluster.skip('1m');
    expect(await at.cluster.run(handle.status())).toMatchObject({ generation: 3 });
    at.answers.delete('/undo-card');
    await at.cluster.run(handle.signal('once', 'go'));
    await at.cluster.run(handle.result());
    const closed = at.cluster.calls.filter(
      (call) => call.op === 'compensate' && call.status === 200,
    );
    expect(closed.map(({ branchId, body }) => `${branchId} ${body[20]}`).sort()).toEqual([
      'card 1',
      'card~2 2',
      'card~3 3',
    ]);
  });

  it('does not take the response to a call of an earlier run for that of another row', async () => {
    const at = await world();
    let isUp = false;
    at.answers.set('/first', status(409));
    at.answers.set('/a', status(409));
    at.answers.set('/b', status(409));
    at.answers.set('/undo-a', () => at.cluster.sleep(2_000).then(() => Response.json({})));
    // Slower, or the other response would pass for a repeat of its own first attempt.
    at.answers.set('/undo-b', () => at.cluster.sleep(2_500).then(status(isUp ? 200 : 500)));
    const handle = await started(at, async (flow, count) => {
      if (count === 1) {
        // It is closed first, so that `b` moves to the row of the call for `a`.
        await flow.call('first', undoable('first')).catch(() => undefined);
        await flow.call('a', undoable('a')).catch(() => undefined);
        await flow.call('b', undoable('b')).catch(() => undefined);
      }
      await flow.sleep('nap', 700);
      await (count < 20 ? flow.continueAsNew(count + 1) : flow.waitFor('once'));
    });
    await at.cluster.skip('1m');
    isUp = true;
    await at.cluster.run(handle.signal('once', 'go'));
    await at.cluster.run(handle.result());
    const closed = at.cluster.calls.filter(
      (call) => call.op === 'compensate' && call.status === 200,
    );
    expect(new Set(closed.map(({ branchId }) => branchId))).toEqual(new Set(['first', 'a', 'b']));
  });

  it('runs a compensation in code first', async () => {
    const at = await world();
    let failures = 2;
    const seen: string[] = [];
    const handle = await started(at, async (flow, count) => {
      if (count === 2) return seen.length;
      const retry = { maxAttempts: 1 };
      const compensate = () =>
        failures-- > 0 ? Promise.reject(new Error('down')) : seen.push('undone');
      await flow
        .step('mail', () => Promise.reject(new Error('down')), {
          optional: true,
          retry,
          compensate,
        })
        .catch(() => undefined);
      return await flow.continueAsNew(2);
    });
    expect(await at.cluster.run(handle.result())).toBe(1);
  });

  it('makes the children final', async () => {
    const at = await world();
    const child = createWorkflow({
      name: 'child',
      run: (flow) => flow.call('pay', undoable('pay')),
    });
    const handle = await started(
      at,
      async (flow, count) => {
        await flow.executeChild('c', child, undefined);
        await (count < 3 ? flow.continueAsNew(count + 1) : flow.waitFor('once'));
      },
      child,
    );
    await at.cluster.skip('1m');
    await at.cluster.run(handle.cancel());
    await at.cluster.ended('g');
    const ended = await Promise.all(
      ['g~c', 'g~2.c', 'g~3.c'].map((gid) => at.cluster.run(at.cluster.client.query(gid))),
    );
    expect(ended.map((one) => one?.status)).toEqual(['succeed', 'succeed', 'failed']);
  });

  it('works in a child, and for a journal that is stored in parts', async () => {
    const at = await world();
    const child = createWorkflow({
      name: 'child',
      input: z.int(),
      async run(flow, count): Promise<number> {
        for (let step = 0; step < (count % 2) * 90; step += 1)
          await flow.step(`s${step}`, () => 'x'.repeat(3_000), { compensate: false });
        return count < 4 ? await flow.continueAsNew(count + 1) : count;
      },
    });
    const handle = await started(at, (flow) => flow.executeChild('c', child, 1), child);
    expect(await at.cluster.run(handle.result())).toBe(4);
  });

  it('stops at an invalid input, before anything is committed', async () => {
    const at = await world();
    const handle = await started(at, async (flow) => {
      await flow.call('charge', undoable('charge'));
      await flow.continueAsNew(1.5);
    });
    await at.cluster.skip('1m');
    expect(at.errors[0]).toContain('the input of workflow loop is invalid');
    await at.cluster.run(handle.cancel());
    expect(await at.failure(handle)).toMatchObject({ outcome: 'none' });
  });

  it('is checked by replayWorkflows with the input of the current run', async () => {
    const at = await world();
    const runWith =
      (first: number): Run<void> =>
      async (flow, count) => {
        await flow.call(
          'charge',
          undoable('charge', {
            cents: count === 1 ? first : 5,
            at: flow.now(),
            lot: flow.random(),
          }),
        );
        await (count === 1 ? flow.continueAsNew(2) : flow.waitFor('once'));
      };
    await started(at, runWith(1));
    await at.cluster.skip('1m');
    const report = await at.cluster.run(
      at.cluster.client.replayWorkflows([loopOf(runWith(2))], { gids: ['g'] }),
    );
    expect(report).toMatchObject({ replayedCount: 1, findings: [] });
  });
});

describe('a repeatable signal', () => {
  const collect =
    (seen: number[], perRun: number): Run<void> =>
    async (flow, count) => {
      for (let step = 0; step < perRun; step += 1) {
        const note = await flow.waitFor('note', { timeout: '1h' });
        if (note !== undefined)
          await flow.step(`take-${step}`, () => seen.push(note), { compensate: false });
      }
      await flow.continueAsNew(count + 1);
    };

  it.each([1, 3, 50])('arrives once and in order, with %d waits in a run', async (perRun) => {
    const at = await world();
    const seen: number[] = [];
    const handle = await started(at, collect(seen, perRun));
    const notes = Array.from({ length: 24 }, (_, note) => note % 5);
    for (const [id, note] of notes.entries()) {
      if (id === 8) at.crash();
      if (id === 16) at.deploy(loopOf(collect(seen, perRun)));
      await at.cluster.run(handle.signal('note', note, { id: `e${id}` }));
      await at.cluster.skip(id % 4 === 0 ? '70m' : id);
    }
    await at.cluster.skip('1h');
    for (const [id, note] of notes.entries())
      await at.cluster.run(handle.signal('note', note, { id: `e${id}` }));
    await at.cluster.skip('3h');
    expect(seen).toEqual(notes);
    await expect(at.cluster.run(handle.signal('note', 9, { id: 'e0' }))).rejects.toThrow(
      'this id and other data',
    );
  });

  it("is not held up by an operator's invalid one", async () => {
    const at = await world();
    const seen: number[] = [];
    await started(at, collect(seen, 9));
    at.crash();
    for (const note of [1, 'two', 3]) await operatorOf(at).signal('note#', note);
    at.deploy(loopOf(collect(seen, 9)));
    await at.cluster.skip('3h');
    expect([seen, at.errors]).toEqual([[1, 3], []]);
  });

  it('is taken also from a sender that does not know it as repeatable', async () => {
    const at = await world();
    const handle = await started(at, async (flow) => {
      await flow.sleep('nap', '1h');
      return [await flow.waitFor('note'), await flow.waitFor('note'), await flow.waitFor('note')];
    });
    const plain = at.cluster.client.workflow(
      { ...loopOf(billing), signals: { note: typed<number>() } },
      'g',
    );
    await at.cluster.run(plain.signal('note', 1));
    await at.cluster.skip('2h');
    await at.cluster.run(plain.signal('note', 2));
    await at.cluster.run(plain.signal('note', 2));
    expect(await at.cluster.run(handle.result())).toEqual([1, 2, 2]);
  });

  it('stops a function whose lost wait would swallow the next one', async () => {
    const at = await world();
    await started(at, async (flow) => {
      for (let day = 0; ; day += 1)
        await Promise.race([flow.waitFor('note'), flow.sleep(`d${day}`, '1h')]);
    });
    await at.cluster.skip('61m');
    expect(at.errors[0]).toContain('an earlier wait for this signal is still open');
  });
});

describe('a signal that arrives once', () => {
  it('CN2: waits for a later run', async () => {
    const at = await world();
    const handle = await started(at, async (flow, count) => {
      await flow.sleep('nap', '1h');
      return count < 3 ? await flow.continueAsNew(count + 1) : await flow.waitFor('once');
    });
    await at.cluster.run(handle.signal('once', 'early'));
    expect(await at.cluster.run(handle.result())).toBe('early');
    await expect(handle.signal('once', 'x', { id: 'a' })).rejects.toThrow('takes no id');
  });

  it('is not taken again by the next run when its request is repeated', async () => {
    const at = await world();
    const handle = await started(at, async (flow, count) => {
      await flow.waitFor('once');
      await flow.call('pay', undoable('pay'));
      await flow.continueAsNew(count + 1);
    });
    for (let repeat = 0; repeat < 2; repeat += 1) {
      await at.cluster.run(handle.signal('once', 'pay'));
      await at.cluster.skip('1m');
    }
    expect(at.calls()).toEqual(['action pay']);
    expect(at.errors[0]).toContain('an earlier run has taken it. Declare it as repeatable');
  });
});

describe('dates and random numbers', () => {
  it('are the same in every replay, and a sleep ends at its date', async () => {
    const at = await world();
    const startMs = at.cluster.now().getTime();
    const handle = await started(at, async (flow) => {
      const seen = [[flow.now(), flow.random(), flow.random()]];
      for (let day = 1; day <= 3; day += 1) {
        await flow.sleepUntil(`day-${day}`, new Date(startMs + day * 86_400_000));
        await flow.call(`a-${day}`, {
          url: `${S}/a`,
          payload: [seen, flow.now()],
          compensate: false,
        });
        seen.push([flow.now(), flow.random()]);
        await flow.call(`b-${day}`, { url: `${S}/b`, payload: seen, compensate: false });
      }
      await flow.sleepUntil('past', new Date(0));
      await flow.waitFor('once', { timeout: new Date(startMs + 4 * 86_400_000) });
      return [...seen, [flow.now()]];
    });
    const seen = await at.cluster.run(handle.result());
    const hours = seen.map(([date]) =>
      Math.floor((Date.parse(String(date)) - startMs) / 3_600_000),
    );
    const lots = seen.flatMap((one) => one.slice(1)) as number[];
    expect([hours, at.errors]).toEqual([[0, 24, 48, 72, 96], []]);
    expect(new Set(lots.filter((lot) => lot >= 0 && lot < 1)).size).toBe(5);
  });

  it.each([
    ['an invalid date', (flow: StrictFlow) => flow.sleepUntil('s', new Date('x')), 'a valid Date'],
    [
      'a date in the far future',
      (flow: StrictFlow) => flow.sleepUntil('s', new Date('2900-01-01')),
      'ten years',
    ],
  ])('refuses %s', async (_, run, message) => {
    await expect(started(await world(), run as never)).rejects.toThrow(message);
  });
});
