// Requests for long workflows that the client never makes, through the HTTP routes.

import { assert, expect, it } from 'vitest';
import { MemoryApi } from '../../../../src/testing/api.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { settingsOf } from '../../../../src/testing/settings.ts';
import { S, world } from './world.ts';

const startOf = (gid: unknown) => ({
  gid,
  trans_type: 'workflow',
  custom_data: JSON.stringify({ name: 'w', data: '' }),
});
const child = (start: unknown, more = {}) => ({ type: 'child', name: 'c', start, ...more });
const cleanup = (name: string, payload = '{}', url = `${S}/close`) => ({
  type: 'cleanup',
  name,
  compensation: { url, payload },
});

async function running() {
  const { cluster } = await world();
  assert(cluster instanceof MemoryCluster);
  const api = new MemoryApi(settingsOf(undefined), { wallMs: () => cluster.time.wallMs });
  const post = async (route: string, json: object): Promise<string> => {
    const sent = {
      from: 'program' as const,
      method: 'POST',
      url: new URL(`http://cluster/api/dtmsvr/${route}`),
      headers: [],
      body: Buffer.from(JSON.stringify({ gid: 'g', ...json })),
    };
    const { status, body } = await cluster.run(
      cluster.node.serve((coordinator) => api.serve(sent, coordinator)),
    );
    return `${status} ${Buffer.from(body).toString()}`;
  };
  const first = { ...startOf('g'), query_prepared: 'http://program/assent', run: 'r' };
  expect(await post('startWorkflow', first)).toMatch(/^200/);
  return {
    post,
    send: (...events: object[]) => post('checkpointWorkflow', { run: 'r', seq: 2, events }),
    find: (gid: string) => cluster.run(cluster.client.query(gid)),
  };
}

it.each<[string, object[], string]>([
  ['an event without a type', [{}], 'events[0].type'],
  ['a child without a start', [child(undefined)], 'events[0].start'],
  ['a child with a number as its gid', [child(startOf(7))], 'events[0].start'],
  ['a child with a long gid', [child(startOf('x'.repeat(999)))], 'gid'],
  ['a child that is its parent', [child(startOf('g'))], 'another transaction'],
  [
    'two children with one gid',
    [child(startOf('x')), child(startOf('x'), { name: 'd' })],
    'another transaction',
  ],
  ['a child with a name of the cluster', [child(startOf('x'), { name: 'c~2' })], 'events[0].name'],
  ['a concurrency of 0', [child(startOf('x'), { concurrency: 0 })], 'concurrency'],
  [
    'a result for a child',
    [child(startOf('x')), { type: 'result', name: 'c', status: 'succeed' }],
    'not open',
  ],
  ['a next run beside a child', [child(startOf('x')), { type: 'continue' }], 'has no result'],
  ['an event after the next run', [{ type: 'continue' }, cleanup('c')], 'must be the last'],
  ['an input that is no text', [{ type: 'continue', input: {} }], 'events[0].input'],
  ['a cleanup without a call', [{ type: 'cleanup', name: 'c' }], 'compensation'],
  ['a cleanup named as a child', [child(startOf('x')), cleanup('c')], 'recorded already'],
  ['a date before 1970', [{ type: 'sleep_until', name: 's', until_ms: -1 }], 'until_ms'],
  ['a date too far ahead', [{ type: 'wait_until', name: 's', until_ms: 2e14 }], 'ten years'],
  ['the slot 0', [{ type: 'wait', name: 's#0' }], 'events[0].name'],
  ['a long exhaustion', [{ type: 'exhausted', name: 's', data: 'x'.repeat(769) }], 'data'],
])('rejects %s, and records nothing', async (_, events, message) => {
  const { send, find } = await running();
  const response = await send(...events);
  expect(response).not.toMatch(/^200/);
  expect(response).toContain(message);
  expect(response).not.toContain('internal error');
  expect([await find('x'), (await find('g'))?.branches]).toEqual([undefined, []]);
});

it('creates no child for an event that a rollback has made it ignore', async () => {
  const { send, find } = await running();
  await send(child(startOf('x')), { type: 'fail', reason: 'no' }, child(startOf('y')));
  expect([(await find('x'))?.gid, await find('y')]).toEqual(['x', undefined]);
});

it('counts the bytes of cleanups that replace those of an earlier run', async () => {
  const { post, send } = await running();
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  await send(...names.map((name) => cleanup(name)), { type: 'continue' });
  await post('checkpointWorkflow', { run: 'next', seq: 0, knows_generations: true });
  let response = '';
  for (const [at, name] of names.entries()) {
    const events = [cleanup(name, JSON.stringify('x'.repeat(900_000)))];
    const checkpoint = { run: 'next', seq: at + 1, known: 99, generation: 2, events };
    response = await post('checkpointWorkflow', checkpoint);
  }
  expect(response).toContain('at most 4194304 bytes');
});
