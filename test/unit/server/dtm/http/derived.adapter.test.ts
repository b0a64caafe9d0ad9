// What a node derives for its SDKs. The TypeScript client has the same rules for older nodes.

import { describe, expect, it } from 'vitest';
import { createWorkflow } from '../../../../../src/client/index.ts';
import { WorkflowFailedError } from '../../../../../src/client/typed-workflows/errors.ts';
import { childStep } from '../../../../../src/client/typed-workflows/steps/children.ts';
import { failureView } from '../../../../../src/server/dtm/http/typed-workflows/failure-view.ts';
import { childGidOf } from '../../../../../src/server/dtm/typed-workflows/child-gid.ts';
import { serve, startDevNode } from '../../node/dev-node.ts';

describe('the node and the client agree', () => {
  it.each([
    ['failed: no stock', 'failed', undefined, 'no stock'],
    ['failed: step a is no step here', 'failed', undefined, 'step a is no step here'],
    ['failed: Timeout after tea', 'failed', undefined, 'Timeout after tea'],
    ['refused: step pay:7 was refused', 'refused', 'pay:7', 'step pay:7 was refused'],
    ['exhausted: step a gave no result', 'exhausted', 'a', 'step a gave no result'],
    ['cancelled', 'cancelled', undefined, ''],
    ['cancelled: failed: twice', 'cancelled', undefined, 'failed: twice'],
    ['failedness', 'cancelled', undefined, 'failedness'],
    ['Timeout after 60 seconds', 'timeout', undefined, 'Timeout after 60 seconds'],
  ])('on the reason %s', (stored, kind, step, reason) => {
    expect(failureView({ reason: stored })).toEqual({ kind, step, reason, outcome: 'none' });
    for (const more of [{}, { forced: true }, { committed: ['a'] }, { generation: 2 }] as const) {
      const given: Parameters<typeof failureView>[0] = { reason: stored, ...more };
      const { forced, committed, generation } = given;
      const error = new WorkflowFailedError('g', stored, forced === true, committed, generation);
      expect(error).toMatchObject(failureView(given));
    }
  });

  it.each(['order-7', 'g'.repeat(128), `${'g'.repeat(94)}😀${'g'.repeat(30)}`])(
    'on the gids of the children of %s',
    (gid) => {
      const workflow = createWorkflow({ name: 'w', run: () => Promise.resolve() });
      for (const generation of [undefined, 2]) {
        const parent = { workflow, gid, generation: generation ?? 1 };
        expect(childStep(parent, 'pay', workflow, '', {}).begin).toMatchObject({
          start: { gid: childGidOf({ gid, generation }, 'pay') },
        });
      }
    },
  );
});

describe('a node', () => {
  const START = { trans_type: 'workflow', custom_data: '{"data":"","name":"order"}' };

  async function start() {
    const { ask } = await startDevNode(false);
    const calledBack: (string | null)[] = [];
    const callback = await serve((request, response) => {
      calledBack.push(new URL(request.url ?? '', callback).searchParams.get('gid'));
      response.writeHead(425).end();
    });
    const post = async (route: string, body: object) =>
      (await ask(`/api/dtmsvr/${route}Workflow`, body)).body;
    const create = (more: object) =>
      post('start', { ...START, gid: 'g', query_prepared: callback, ...more });
    /** Takes the lease, and sends the events. */
    const run = async (gid: string, id: string, events: readonly object[]) => {
      const { generation } = await post('checkpoint', { gid, run: id, knows_generations: true });
      return post('checkpoint', { gid, run: id, seq: 1, generation, events });
    };
    return { calledBack, post, create, run };
  }

  it('calls a worker back for a start without a run', async () => {
    const { calledBack, post, create } = await start();
    expect(await create({})).toEqual({ status: 'prepared' });
    expect(await create({})).toEqual({ status: 'prepared' });
    await expect.poll(() => calledBack).toContain('g');
    expect(await post('checkpoint', { gid: 'g', run: 'r' })).toHaveProperty('run.journal', []);
    expect((await create({ gid: 'other', events: [] }))['message']).toMatch(/^run must be/);
  });

  it('says why a workflow and its child have failed, and names the child', async () => {
    const { post, create, run } = await start();
    const child = { type: 'child', name: 'pay', start: START };
    await create({ run: 'first', events: [child, { type: 'suspend' }] });
    const text = 'step ship was refused';
    const failure = { kind: 'refused', step: 'ship', reason: text, outcome: 'unknown' };
    const steps = [
      { type: 'step', name: 'charge' },
      { type: 'result', name: 'charge', status: 'succeed' },
      { type: 'commit', steps: ['charge'] },
      { type: 'fail', reason: `refused: ${text}` },
      { type: 'suspend' },
    ];
    expect(await run('g~pay', 'child', steps)).toMatchObject({ failure });
    const reportOf = async (): Promise<unknown> => {
      const view = await post('checkpoint', { gid: 'g', run: crypto.randomUUID() });
      const held = view['run'] as { journal: { op: string; data: string }[] } | undefined;
      return JSON.parse(held?.journal.find(({ op }) => op === 'result')?.data ?? 'null');
    };
    await expect
      .poll(() => post('checkpoint', { gid: 'g~pay', run: 'child', seq: 1 }))
      .toMatchObject({ status: 'failed', failure });
    expect(await reportOf()).toEqual({
      gid: 'g~pay',
      reason: `refused: ${text}`,
      committed: ['charge'],
      catchable: false,
      failure: { ...failure, effects: [{ gid: 'g~pay', step: 'charge', state: 'done' }] },
    });
  });

  it('gives the branch id of a step in a later run', async () => {
    const { create, run } = await start();
    await create({ run: 'first', events: [{ type: 'continue' }] });
    expect(await run('g', 'second', [{ type: 'step', name: 'charge' }])).toMatchObject({
      run: { open: [{ name: 'charge', branch_id: 'charge~2' }] },
    });
  });
});
