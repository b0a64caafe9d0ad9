// How the sagas, messages and TCC of the SDK read responses, and what proves a read.

import { expect, it } from 'vitest';
import { z } from 'zod';
import { bank, named } from './typed-workflows/payouts.ts';
import { S } from './typed-workflows/world.ts';

const action = `${S}/ship`;

it.each([
  [202, '{}'],
  [204, null],
  [200, '{"street":"HEART FAILURE CLINIC, ONGOING WORKS"}'],
])('%i with %s is a success of a saga, a message and a try', async (status, body) => {
  const { cluster, answers, count } = await bank();
  answers.set('/ship', () => new Response(body, { status }));
  const { client } = cluster;
  await cluster.run(
    client
      .saga({ gid: 'saga' })
      .add({ action, compensate: `${S}/undo` })
      .submit(),
  );
  await cluster.run(client.msg({ gid: 'msg' }).add({ action }).submit());
  await cluster.run(
    client.tcc((tcc) => tcc.callBranch({ try: action, confirm: action, cancel: `${S}/undo` }), {
      gid: 'tcc',
    }),
  );
  for (const gid of ['saga', 'msg', 'tcc'])
    expect((await cluster.ended(gid)).status).toBe('succeed');
  expect([count('/ship'), count('/undo')]).toEqual([4, 0]);
});

it("a step's own rule still decides", async () => {
  const { cluster, respond } = await bank();
  respond(202, '/ship');
  const step = { action, compensate: '', outcome: { ongoing: [202] } };
  await cluster.run(cluster.client.saga({ gid: 'g' }).add(step).submit());
  await cluster.skip('1m');
  expect(await cluster.run(cluster.client.queryStatus('g'))).toBe('submitted');
});

it.each([
  ['no result', {}, false],
  ['a result that anything fits', { result: z.object({ risk: z.number().optional() }) }, false],
  ['a telling result', { result: z.object({ risk: z.number() }) }, true],
])('a read with %s', async (_, options, isProof) => {
  const at = await bank();
  const bodies = [{ message: 'maintenance' }];
  at.cluster.serve('http://fraud', () => Response.json(bodies.pop() ?? { risk: 1 }));
  const check = { url: 'http://fraud/check', readOnly: true, ...options } as const;
  await at.start(named('w', (flow) => flow.call('check', check)));
  await at.cluster.skip('10m');
  const { state } = await at.operator.read();
  expect([state.status, state.parked]).toEqual([isProof ? 'succeed' : 'prepared', undefined]);
});
