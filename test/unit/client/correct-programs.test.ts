// Code that is right must run, however it is spelt.

import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import {
  branchHandler,
  createRouter,
  createWorkflow,
  FailureError,
} from '../../../src/client/index.ts';
import { QUERY } from './lib/repeated-calls.ts';
import { begun, undoable, world } from './typed-workflows/world.ts';

const REFUND = 'gid=g&trans_type=saga&branch_id=01&op=compensate';
const PAST = { showAt: Date.now() - 40 * 86_400_000, euros: 2 };

it("a refund passes a date check, and gets its transforms and today's time", async () => {
  const Entry = z.object({
    id: z.string().default(() => crypto.randomUUID()),
    showAt: z.number().refine((at) => at > Date.now()),
    bookedAt: z.number().default(() => Date.now()),
    euros: z.number().transform((euros) => 100 * euros),
  });
  const startMs = Date.now();
  const handler = branchHandler(Entry, (_, entry) => [entry.euros, entry.bookedAt >= startMs]);
  expect((await handler.serve(REFUND, PAST)).body).toBe('[200,true]');
  expect((await handler.serve(QUERY, PAST)).status).toBe(400);
});

it('a refund never gets the earlier time that a check has seen', async () => {
  const Entry = z
    .object({ showAt: z.number() })
    .transform((entry) => ({ ...entry, now: Date.now() }))
    .refine(({ showAt, now }) => showAt > now);
  expect((await branchHandler(Entry, () => 1).serve(REFUND, PAST)).status).toBe(400);
});

it('a step may change an outer object, and one that takes its whole context is rolled back', async () => {
  const at = await world();
  const workflow = createWorkflow({
    name: 'order',
    async run(flow) {
      let order = { cents: 0 };
      order = await flow.step(
        'price',
        () => {
          order.cents = 12;
          return order;
        },
        { readOnly: true },
      );
      await flow.call('charge', undoable('charge', order));
      await flow.step(
        'hold',
        (_, context) => Promise.reject(new Error(`attempt ${context.attempt}`)),
        { compensate: () => undefined },
      );
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
  await at.cluster.skip('1s');
  await at.cluster.run(handle.cancel());
  expect(await at.failure(handle)).toMatchObject({ kind: 'cancelled', outcome: 'none' });
  expect(at.calls()).toEqual(['action charge', 'compensate charge']);
});

it("a workflow's logger writes each line once, through replays and a rollback", async () => {
  const at = await world();
  const lines: string[] = [];
  let runs = 0;
  const handle = await begun(at, async (flow) => {
    const log = flow.logger({ info: (line: string) => void lines.push(line) });
    runs += 1;
    log.info('begun');
    await flow.step('hold', () => log.info('holding'), { compensate: () => log.info('releasing') });
    for (const day of ['first', 'second']) {
      await flow.sleep(day, '1d');
      log.info(day);
    }
    throw new FailureError('expired');
  });
  await at.failure(handle);
  expect(runs).toBeGreaterThan(2);
  expect(lines).toEqual(['begun', 'holding', 'first', 'second', 'releasing']);
});

it("a router logs a handler's error, but not its refusal", async () => {
  const log = vi.spyOn(console, 'error').mockReturnValue();
  onTestFinished(() => log.mockRestore());
  for (const error of [new Error('deadlock'), new FailureError('no funds')]) {
    const router = createRouter(
      { '/pay': branchHandler(() => Promise.reject(error)) },
      { signature: false },
    );
    await router.fetch(new Request(`http://shop/pay?${QUERY}`));
  }
  expect(log.mock.calls).toEqual([[expect.any(String), new Error('deadlock')]]);
});
