// The codes that tell refusals apart, each as a real node gives it.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { createWorkflow, WorkflowNotFoundError } from '../../../../../src/client/index.ts';
import { SUBCODES } from '../../../../../src/server/listener/subcodes.ts';
import { serve, startDevNode } from '../../node/dev-node.ts';

async function start() {
  const dev = await startDevNode(true);
  const callback = await serve((_request, response) => response.writeHead(503).end());
  const post = async (route: string, body: object) => {
    const answer = await dev.ask(`/api/dtmsvr/${route}`, body);
    return [answer.status, answer.header, answer.body['code']];
  };
  const create = (gid: string, events: readonly object[], more: object = {}) =>
    post('startWorkflow', {
      gid,
      trans_type: 'workflow',
      query_prepared: callback,
      custom_data: '{"data":"","name":"order"}',
      run: 'first',
      events,
      ...more,
    });
  const signal = (gid: string, more: object = {}) =>
    post('signalWorkflow', { gid, name: 'approval', data: '1', ...more });
  return { ...dev, post, create, signal };
}

const WAIT = { type: 'wait', name: 'approval', duration_ms: 60_000 };
const SUSPEND = { type: 'suspend' };
const OK = [200, null, undefined];

it('an unknown gid has a code, and keeps what released clients know it by', async () => {
  const { ask, post, client } = await start();
  for (const route of ['checkpointWorkflow', 'signalWorkflow', 'abort', 'forceStop']) {
    const body = { gid: 'nobody', trans_type: 'workflow', run: 'r', name: 'approval' };
    expect(await post(route, body), route).toEqual([500, 'INVALID_REQUEST', 'NOT_FOUND']);
  }
  expect(await ask('/api/dtmsvr/queryWorkflow?gid=nobody')).toEqual({
    status: 500,
    header: 'INVALID_REQUEST',
    body: { message: 'no TransGlobal with gid: nobody found', code: 'NOT_FOUND' },
  });
  const order = createWorkflow({ name: 'order', run: () => Promise.resolve() });
  await expect(client.workflow(order, 'nobody').status()).rejects.toThrow(WorkflowNotFoundError);
});

it('a gid that belongs to something else', async () => {
  const { post, create, signal } = await start();
  expect(await create('g', [WAIT, SUSPEND])).toEqual(OK);
  const taken = [409, null, 'GID_TAKEN'];
  expect(await create('g', [], { custom_data: '{"data":"MQ==","name":"order"}' })).toEqual(taken);
  expect(await post('prepare', { gid: 'tcc', trans_type: 'tcc' })).toEqual(OK);
  expect(await create('tcc', [])).toEqual(taken);
  expect(await post('prepare', { gid: 'tcc', trans_type: 'xa' })).toEqual(taken);
  expect(await signal('tcc')).toEqual([409, null, 'OTHER_WORKFLOW']);
  expect(await signal('g', { workflow: 'refund' })).toEqual([409, null, 'OTHER_WORKFLOW']);
  const ask = (more: object) => post('checkpointWorkflow', { gid: 'g', run: 'r', ...more });
  expect(await ask({ workflow: 'refund' })).toEqual([500, 'INVALID_REQUEST', 'OTHER_WORKFLOW']);
  expect(await ask({ callbacks: [] })).toEqual([500, 'INVALID_REQUEST', 'OTHER_CALLBACK']);
});

it('the refusals of a signal', async () => {
  const { ask, post, create, signal } = await start();
  await create('twice', [WAIT]);
  expect(await signal('twice')).toEqual(OK);
  expect(await signal('twice', { data: '2' })).toEqual([409, null, 'SIGNAL_CONFLICT']);
  const events = [{ type: 'reject', name: 'approval', detail: 'too small' }, SUSPEND];
  await post('checkpointWorkflow', { gid: 'twice', run: 'first', seq: 2, known: 3, events });
  const { body } = await ask('/api/dtmsvr/queryWorkflow?gid=twice');
  expect(body['untaken_signals']).toEqual([{ name: 'approval', count: 1, rejected: 1 }]);
  // A deploy may have fixed the worker.
  expect(await signal('twice')).toEqual(OK);

  await create('ended', [{ type: 'complete' }]);
  await create('waited', [WAIT, SUSPEND]);
  await ask('/v1/dev/time', { skipMs: 60_000 });
  await create('aborting', [{ type: 'step', name: 'charge' }]);
  await post('abort', { gid: 'aborting', trans_type: 'workflow' });
  for (const gid of ['ended', 'waited', 'aborting'])
    expect(await signal(gid), gid).toEqual([409, null, 'SIGNAL_LATE']);
});

it('docs/reference/errors.md lists them all', () => {
  const page = readFileSync(
    new URL('../../../../../docs/reference/errors.md', import.meta.url),
    'utf8',
  );
  const [, section = ''] = /^## Cases of one status$(.*?)^## /ms.exec(page) ?? [];
  expect(section.match(/(?<=^\| `)[A-Z_]+/gm)).toEqual(SUBCODES);
});

it('rejects a bad progress, a bad version, and a signal that an older node would drop', async () => {
  const { ask, create } = await start();
  const INVALID = [500, 'INVALID_REQUEST', undefined];
  for (const data of ['', '{', JSON.stringify('x'.repeat(16 * 1024 - 1))])
    expect(await create('g', [{ type: 'progress', data }, WAIT, SUSPEND])).toEqual(INVALID);
  expect(await create('g', [SUSPEND], { signal: { name: 'approval' } })).toEqual(INVALID);
  expect(await create('g', [{ type: 'progress', data: '1.50' }, WAIT, SUSPEND])).toEqual(OK);
  const poll = (after: string) =>
    ask(`/api/dtmsvr/queryWorkflow?gid=g&wait=true&progress_after=${after}`);
  expect((await poll('0')).body['progress']).toEqual({ data: '1.50', version: 1 });
  for (const after of ['-1', 'one', '0.5'])
    expect((await poll(after)).body['message']).toContain('progress_after');
});
