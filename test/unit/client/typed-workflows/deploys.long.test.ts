// Deploys into a billing loop: renames, insertions and patches.

import { describe, expect, it } from 'vitest';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import {
  both,
  charge,
  containing,
  fee,
  invoice,
  listing,
  type Month,
  patchedFee,
  plan,
  RECEIPT,
  subscribed,
} from './billing-loop.ts';
import { S, status, undoable } from './world.ts';

describe('a rename in a loop', () => {
  const used =
    (name: string): Month =>
    async (flow, month) => {
      const step = { ...undoable('charge', { month, name }), result: RECEIPT };
      return (await flow.call(`${name}-${month}`, step)).receipt.id;
    };

  it.each<[string, Month, Month]>([
    ['with another payload', charge, invoice],
    ['whose result is used', used('charge'), used('invoice')],
    [
      'that gains a result',
      charge,
      async (flow, month) => {
        const step = { ...undoable('charge', { month, v: 2 }), result: RECEIPT };
        const { receipt } = await flow.call(`invoice-${month}`, step);
        return receipt;
      },
    ],
    [
      'that gains a result, at which the function throws unless it is the real one',
      charge,
      async (flow, month) => {
        const step = { ...undoable('charge', { month, v: 2 }), result: typed<unknown>() };
        return RECEIPT.parse(await flow.call(`invoice-${month}`, step));
      },
    ],
    [
      'to code',
      charge,
      (flow, month) => flow.step(`pay-${month}`, () => fetch(`${S}/charge`), { compensate: false }),
    ],
    ['beside an inserted step', charge, both(fee, invoice)],
  ])('%s stops before any effect, and goes on with the earlier code', async (_name, old, next) => {
    const at = await subscribed(plan(old));
    at.deploy(plan(next));
    expect(await at.after('61m')).toMatchObject({
      status: 'running',
      error: containing('comes before the recorded step charge-1'),
      calls: '',
    });
    at.deploy(plan(old));
    expect(await at.after()).toMatchObject({ status: 'succeed', calls: 'charge-4 charge-5' });
  });

  it.each<[string, Month, Month]>([
    ['with another payload', charge, invoice],
    ['whose result is used', used('charge'), used('invoice')],
    ['beside an inserted step', charge, both(fee, invoice)],
  ])('%s stops although its new name is listed', async (_name, old, next) => {
    const at = await subscribed(plan(old));
    at.deploy(plan(next, listing('invoice', 'fee')));
    expect(await at.after('61m')).toMatchObject({
      error: containing('step charge-1 is on record, but the function skips it'),
      calls: '',
    });
  });

  it('stops if the new names only extend the old ones, in a loop without an end', async () => {
    const old = createWorkflow({
      name: 'plan',
      async run(flow) {
        for (let month = 1; ; month += 1) {
          await flow.step(`charge-${month}`, () => month, { compensate: false });
          await flow.sleep(`month-${month}`, '30d');
        }
      },
    });
    const at = await subscribed(old as never);
    let repeats = 0;
    const run = async (flow: StrictFlow) => {
      for (let month = 1; ; month += 1) {
        await flow.step(`charge-2026-${month}`, () => (repeats += 1), { compensate: false });
        await flow.sleep(`month-${month}`, '30d');
      }
    };
    at.deploy(createWorkflow({ name: 'plan', run, ...listing('charge-2026') }));
    expect((await at.after('61m')).error).toContain('step charge-1 is on record');
    expect(repeats).toBe(0);
  });

  it('stops although another text in the function begins the old name', async () => {
    const at = await subscribed(plan(used('charge')));
    const run = async (flow: StrictFlow) => {
      for (let month = 1; month <= 5; month += 1) {
        const step = { ...undoable('charge', { month }), result: RECEIPT };
        // No placeholder gets past this, so only the source can tell.
        if ((await flow.call(`invoice-${month}`, step)).receipt.id.length !== 7)
          throw new Error('no receipt');
        await flow.sleep(`month-${month}`, '30d');
      }
    };
    at.deploy(createWorkflow({ name: 'plan', run }));
    expect(await at.after('61m')).toMatchObject({
      error: containing('the recorded step charge-1'),
      calls: '',
    });
  });

  it('stops where only the real result of an inserted step leads to it', async () => {
    const at = await subscribed();
    at.deploy(
      plan(
        async (flow, month) => {
          const version = await flow.step(`version-${month}`, () => 2, { compensate: false });
          await (version === 2 ? invoice : charge)(flow, month);
        },
        listing('version', 'invoice'),
      ),
    );
    expect(await at.after('61m')).toMatchObject({
      error: containing('the new step invoice-1 may repeat its work'),
      calls: '',
    });
  });

  it('stops although the function throws at a later placeholder', async () => {
    const waiting =
      (each: Month): Month =>
      async (flow, month) => {
        await each(flow, month);
        if (month < 3) return;
        const signal = await flow.waitFor('go', { key: `m${month}`, timeout: '40d' });
        return (signal as { price: { cents: number } }).price.cents;
      };
    const at = await subscribed(plan(waiting(charge)));
    const { findings } = await at.replayed(plan(waiting(invoice), listing('invoice')));
    expect(findings).toMatchObject([{ error: containing('function skips it') }]);
  });
});

describe('an inserted step that is listed', () => {
  it('costs one lookahead, not one for each past month', async () => {
    const at = await subscribed();
    let replayCount = 0;
    const counted: Month = async (_flow, month) => {
      if (month === 1) replayCount += 1;
    };
    at.deploy(plan(both(counted, both(charge, fee)), listing('fee')));
    expect((await at.after('61m')).calls).toBe('fee-1 fee-2 fee-3 charge-4 fee-4');
    expect(replayCount).toBe(2);
  });

  it.each<[string, unknown, (verdict: never) => boolean]>([
    ['is true', true, (verdict) => verdict],
    ['is false', false, (verdict) => !verdict],
    ['has a nested field', { a: { b: 1 } }, (verdict: { a: { b: number } }) => verdict.a.b === 1],
  ])('runs if the recorded steps need a result that %s', async (_name, verdict, allows) => {
    const at = await subscribed();
    at.deploy(
      plan(
        async (flow, month) =>
          allows((await flow.step(`check-${month}`, () => verdict, { compensate: false })) as never)
            ? await charge(flow, month)
            : 'quit',
        listing('check'),
      ),
    );
    expect(await at.after()).toMatchObject({ status: 'succeed', calls: 'charge-4 charge-5' });
  });

  it('runs if no placeholder passes it, but the recorded names are still in the code', async () => {
    const at = await subscribed();
    const run = async (flow: StrictFlow) => {
      if ((await flow.step('check', () => 'clear', { compensate: false })) !== 'clear') return;
      for (let month = 1; month <= 4; month += 1) {
        await flow.call(`charge-${month}`, undoable('charge', { month }));
        await flow.sleep(`month-${month}`, '30d');
      }
    };
    at.deploy(createWorkflow({ name: 'plan', run, changedSteps: ['check'] }));
    expect(await at.after()).toMatchObject({ status: 'succeed', calls: 'charge-4' });
  });

  it.each<[string, boolean, (flow: StrictFlow) => Promise<unknown>]>([
    ['a recorded timer', true, (flow) => flow.sleep('term', '999d')],
    ['a recorded wait', true, (flow) => flow.waitFor('go')],
    ['an inserted timer', false, (flow) => flow.sleep('term', '999d')],
  ])('runs in a loop that races %s', async (_name, isRecorded, rival) => {
    const raced = (each: Month, hasRival: boolean): ReturnType<typeof plan> => ({
      ...plan(each, {
        changedSteps: [...listing('fee', 'pause').changedSteps!, ...(isRecorded ? [] : ['term'])],
      }),
      async run(flow: never, input: never) {
        await Promise.race([...(hasRival ? [rival(flow)] : []), plan(each).run(flow, input)]);
      },
    });
    const at = await subscribed(raced(charge, isRecorded));
    const pause: Month = (flow, month) => flow.sleep(`pause-${month}`, '1s');
    at.deploy(raced(both(charge, both(fee, pause)), true));
    expect(await at.after('2h')).toMatchObject({
      error: undefined,
      calls: 'fee-1 fee-2 fee-3 charge-4 fee-4',
    });
  });

  it('runs for the past months too, and stops the workflow until it is listed', async () => {
    const at = await subscribed();
    at.deploy(plan(both(charge, fee)));
    expect(await at.after('61m')).toMatchObject({
      error: containing('the new step fee-1 comes before the recorded step month-1'),
      calls: '',
    });
    at.deploy(plan(both(charge, fee), { changedSteps: ['fee-1', 'fee-2', 'fee-3'] }));
    expect((await at.after()).calls).toBe('fee-1 fee-2 fee-3 charge-4 fee-4 charge-5 fee-5');
  });
});

describe('flow.patched', () => {
  it('adds a fee from the next month on, through a crash and the removal of the patch', async () => {
    const at = await subscribed();
    at.deploy(plan(both(charge, patchedFee)));
    expect((await at.after('30d')).calls).toBe('charge-4 fee-4');
    at.deploy(plan(both(charge, patchedFee)));
    expect((await at.after('30d')).calls).toBe('charge-4 fee-4 charge-5 fee-5');
    const unpatched: Month = async (flow, month) => month > 3 && (await fee(flow, month));
    at.deploy(plan(both(charge, unpatched), listing('patch:fee')));
    expect(await at.after()).toMatchObject({ status: 'succeed', error: undefined });
    expect(at.errors).toEqual([]);
  });

  it('has one value for an id, so that a moved charge is made once', async () => {
    const moved: Month = async (flow, month) =>
      await (flow.patched('invoices') ? invoice : charge)(flow, month);
    const at = await subscribed();
    const workflow = plan(moved);
    const worker = at.deploy(workflow);
    expect((await at.after('61m')).calls).toBe('charge-4');
    expect((await at.after()).calls).toBe('charge-4 charge-5');
    await at.cluster.run(worker.start(workflow, undefined, { gid: 'new' }));
    expect((await at.after('31d')).calls).toBe('charge-4 charge-5 invoice-1 invoice-2');
    expect(at.errors).toEqual([]);
  });

  it('makes a worker with the earlier code stop, instead of charging again', async () => {
    const at = await subscribed();
    at.deploy(plan((flow, month) => (flow.patched(`v${month}`) ? invoice : charge)(flow, month)));
    await at.after('30d');
    at.deploy(plan(charge));
    expect(await at.after('61m')).toMatchObject({
      error: containing('patch:v4'),
      calls: 'invoice-4',
    });
  });

  it('makes a worker with the earlier code stop, instead of running a step that it drops', async () => {
    const old = plan(both(charge, fee));
    const at = await subscribed(old);
    at.deploy(plan(both(charge, async (flow, m) => flow.patched(`free-${m}`) || fee(flow, m))));
    await at.after('30d');
    at.deploy(old);
    expect(await at.after('61m')).toMatchObject({
      error: containing('patch:free-4'),
      calls: 'charge-4',
    });
  });

  it('stops a worker that still has it, in a workflow that was started after its removal', async () => {
    const paid = (name: string) => ({ ...undoable('charge', { name }), result: RECEIPT });
    const withPatch = async (flow: StrictFlow) => {
      if (flow.patched('invoices')) await flow.call('invoice', paid('invoice'));
      else await flow.call('charge', paid('charge'));
      await flow.sleep('term', '90d');
    };
    const without = async (flow: StrictFlow) => {
      await flow.call('invoice', paid('invoice'));
      await flow.sleep('term', '90d');
    };
    const at = await subscribed(createWorkflow({ name: 'plan', run: without }) as never);
    at.deploy(createWorkflow({ name: 'plan', run: withPatch }));
    expect(await at.after('61m')).toMatchObject({
      status: 'running',
      error: containing('the new step charge comes before'),
      calls: '',
    });
    at.deploy(createWorkflow({ name: 'plan', run: without }));
    expect(await at.after('1h')).toMatchObject({ status: 'succeed', calls: '' });
  });

  it('can be removed while its marker has no result', async () => {
    const at = await subscribed();
    // The worker dies between the checkpoint with the marker and that with its result.
    at.answers.set('/charge', () => {
      at.crash();
      return Response.json({});
    });
    at.deploy(
      plan((flow, month) => {
        flow.patched(`v${month}`);
        return charge(flow, month);
      }),
    );
    await at.after('61m');
    expect((await at.cluster.run(at.cluster.newClient().query('g')))?.branches).toContainEqual(
      expect.objectContaining({ branchId: 'patch:v4', status: 'prepared' }),
    );
    at.answers.clear();
    at.deploy(plan(charge, { changedSteps: ['patch:v4'] }));
    expect(await at.after()).toMatchObject({ status: 'succeed', error: undefined });
  });

  it('turns true although an earlier deploy has removed a step', async () => {
    const welcome: Month = async (flow, month) =>
      month === 1 && flow.step('welcome', () => 0, { compensate: false });
    const at = await subscribed(plan(both(charge, welcome)));
    at.deploy(plan(both(charge, patchedFee), { changedSteps: ['welcome'] }));
    expect(await at.after()).toMatchObject({
      status: 'succeed',
      calls: 'charge-4 fee-4 charge-5 fee-5',
    });
  });

  it('is false before an open step that is listed, also behind an inserted one', async () => {
    const at = await subscribed();
    at.answers.set('/charge', status(503));
    await at.after('61m');
    at.answers.clear();
    const moved: Month = async (flow, month) => {
      if (month === 4) await fee(flow, month);
      await (flow.patched(`v${month}`) ? invoice : charge)(flow, month);
    };
    at.deploy(plan(moved, { changedSteps: ['charge-4', 'fee-4'] }));
    expect((await at.after()).calls).toMatch(/^(charge-4 )+fee-4 charge-4 invoice-5$/);
  });

  it('takes the same paths in a rollback, whose compensations are code', async () => {
    const undone: string[] = [];
    const code =
      (name: string): Month =>
      (flow, month) =>
        flow.step(`${name}-${month}`, () => name, {
          compensate: () => undone.push(`${name}-${month}`),
        });
    const at = await subscribed(plan(code('old')));
    at.deploy(plan((flow, month) => code(flow.patched(`v${month}`) ? 'new' : 'old')(flow, month)));
    await at.after('61m');
    await at.cluster.run(at.cluster.newClient().workflow(plan(charge), 'g').cancel());
    expect((await at.after('1d')).status).toBe('failed');
    expect(undone).toEqual(['new-4', 'old-3', 'old-2', 'old-1']);
  });

  it.each<[string, Month, string]>([
    ['a bad id', async (flow) => flow.patched('a b'), 'the id of a patch'],
    [
      'a call by a step',
      (flow) => flow.step('s', () => flow.patched('p'), { compensate: false }),
      'cannot take steps',
    ],
  ])('stops at %s, even if the function catches that', async (_name, each, message) => {
    const at = await subscribed();
    at.deploy(
      plan(both(charge, async (flow, month) => month > 3 && each(flow, month).catch(() => 0))),
    );
    expect((await at.after('61m')).error).toContain(message);
  });
});
