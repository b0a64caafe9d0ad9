// A 64-bit id in a service's response.

import { expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { S, world } from './world.ts';

const ID = '616581622363398143';

async function credited(options: object, result: object, body = `{"id":${ID},"ok":true}`) {
  const at = await world();
  at.answers.set('/account', () => new Response(body));
  const ids: string[] = [];
  const run = async (flow: StrictFlow) => {
    const step = {
      url: `${S}/account`,
      readOnly: true,
      result: result as ReturnType<typeof typed<{ id: unknown }>>,
    };
    const id = String((await flow.call('account', step)).id);
    await flow.step('credit', () => ids.push(id), { pivot: true });
  };
  const workflow = createWorkflow({ name: 'w', run, ...options });
  const handle = await at.cluster.run(at.deploy(workflow).start(workflow, undefined));
  await at.cluster.skip('1s');
  const found = await at.cluster.run(at.cluster.client.query(handle.gid));
  return { ids, error: at.errors[0] ?? found?.lastError };
}

it.each([
  ['no schema', typed(), undefined],
  ['a schema', z.object({ id: z.number() }), undefined],
  ['nothing around it', typed(), ID],
])('stops before it uses a rounded id, with %s', async (_, schema, body) => {
  const { ids, error } = await credited({}, schema, body);
  expect(ids).toEqual([]);
  expect(error).toContain('JavaScript would round');
});

it('ignores a field that it does not read', async () => {
  const { ids } = await credited({}, z.object({ ok: z.boolean() }));
  expect(ids).toEqual(['undefined']);
});

it('gets the digits as text', async () => {
  const { ids } = await credited({ inexactNumbers: 'string' }, typed());
  expect(ids).toEqual([ID]);
});

it('rounds only if it is told to', async () => {
  const { ids } = await credited({ inexactNumbers: 'round' }, typed());
  expect(ids).toEqual(['616581622363398100']);
});

it("reads a customer's text that looks like the mark of a redaction", async () => {
  const at = await world();
  const note = '[redacted header x]';
  const child = createWorkflow({
    name: 'c',
    run: (flow) => flow.step('a', () => ({ note }), { compensate: false }),
  });
  const workflow = createWorkflow({
    name: 'w',
    signals: { go: z.object({ note: z.string() }) },
    async run(flow) {
      const signal = await flow.waitFor('go');
      await flow.sleep('replay', '1h');
      return [signal.note, (await flow.executeChild('c', child, undefined)).note];
    },
  });
  const handle = await at.cluster.run(at.deploy(workflow, child).start(workflow, undefined));
  await at.cluster.run(handle.signal('go', { note }));
  await at.cluster.skip('2h');
  expect(at.errors).toEqual([]);
  expect(await at.cluster.run(handle.result())).toEqual([note, note]);
});
