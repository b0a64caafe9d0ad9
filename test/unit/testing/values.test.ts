import { expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { createWorkflow, type Schema, typed } from '../../../src/client/index.ts';
import { S, world } from '../client/typed-workflows/world.ts';

class Receipt {
  readonly id = 'r';
  readonly #cents = 300;

  get cents(): number {
    return this.#cents;
  }
}

class Order {
  readonly id = 'o';

  describe(): string {
    return this.id;
  }
}

/** The warnings of a workflow with a step that returns `value`, and a call whose result has `schema`. */
async function warningsOf(value: unknown, schema: Schema = typed()): Promise<unknown[]> {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const at = await world();
  const workflow = createWorkflow({
    name: 'w',
    async run(flow) {
      await flow.step('load', () => value, { readOnly: true });
      await flow.call('quote', { url: `${S}/quote`, result: schema, readOnly: true });
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
  await at.cluster.run(handle.result());
  return warn.mock.calls.flatMap(([text, type]) =>
    (type as unknown) === 'DtmValueWarning' ? [text] : [],
  );
}

it.each([
  ['a getter', { receipts: [new Receipt()] }, 'result.receipts[].cents'],
  ['an error', { cause: Object.assign(new Error('no'), { code: 1 }) }, 'result.cause.message'],
])('reports what JSON drops of %s, and lets the workflow run', async (_, value, path) => {
  expect(await warningsOf(value)).toEqual([expect.stringContaining(`JSON drops ${path},`)]);
});

it.each([
  ['bookingDay', () => new Date().toDateString()],
  ['quoteKey', () => crypto.randomUUID()],
])('reports a default %s that a replay would not get again', async (name, make) => {
  const schema = z.object({ [name]: z.string().default(make) });
  expect(await warningsOf(null, schema)).toEqual([expect.stringContaining(`value.${name} on`)]);
});

it('reports no documented conversion, and no date that expires', async () => {
  const untilMs = Date.now() + 86_400_000;
  const schema = z.object({ cents: z.int().default(1) }).refine(() => Date.now() < untilMs);
  const value = { at: new Date(), missing: undefined, order: new Order(), url: new URL(S) };
  expect(await warningsOf(value, schema)).toEqual([]);
});
