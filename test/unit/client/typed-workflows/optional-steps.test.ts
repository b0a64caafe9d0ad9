// Optional steps (patterns/typed-workflows/pattern.ts DW7), and cleanups after a rollback.

import { describe, expect, it } from 'vitest';
import {
  FailureError,
  StepExhaustedError,
  StepRefusedError,
  type StrictFlow,
} from '../../../../src/client/index.ts';
import { ANY_2XX, WITH_KEY } from '../../../support/outcomes.ts';
import { begun, S, status, undoable, workflowOf, world } from './world.ts';

const OPTIONAL = { optional: true, retry: { maxAttempts: 2 } };
const attemptsOf = (error: unknown) =>
  error instanceof StepExhaustedError && !(error instanceof StepRefusedError) && error.attempts;

describe('an optional step', () => {
  it('is compensated alone and at once, while the workflow goes on', async () => {
    const at = await world();
    at.answers.set('/mail', status(503));
    const handle = await begun(at, async (flow) => {
      await flow.call('charge', undoable('charge'));
      const attempts = await flow
        .call('mail', { ...undoable('mail'), ...OPTIONAL })
        .catch(attemptsOf);
      await flow.sleep('month', '30d');
      return attempts;
    });
    await at.cluster.skip('1m');
    const calls = ['action charge', 'action mail', 'action mail', 'compensate mail'];
    expect(at.calls()).toEqual(calls);
    expect(await at.cluster.run(handle.result())).toBe(2);
    expect(at.calls()).toEqual(calls);
  });

  it('does not hold up the workflow while its compensation fails, but the end waits for that', async () => {
    const at = await world();
    at.answers.set('/mail', status(503));
    at.answers.set('/undo-mail', status(503));
    const handle = await begun(at, async (flow) => {
      await flow.call('mail', { ...undoable('mail'), ...OPTIONAL }).catch(attemptsOf);
      await flow.sleep('nap', '1h');
      await flow.call('next', undoable('next'));
    });
    await at.cluster.skip('2h');
    expect(at.calls()).toContain('action next');
    expect(at.calls().filter((call) => call === 'compensate mail').length).toBeGreaterThan(3);
    expect(await at.cluster.run(handle.status())).toMatchObject({ status: 'running' });
    at.answers.clear();
    await at.cluster.run(handle.result());
  });

  it('retries a compensation in code during a long sleep', async () => {
    const at = await world();
    const seen: string[] = [];
    const fail = (what: string) =>
      seen.push(what) < 5 ? Promise.reject(new Error('down')) : undefined;
    await begun(at, async (flow) => {
      await flow
        .step('mail', () => fail('do'), { ...OPTIONAL, compensate: () => fail('undo') })
        .catch(attemptsOf);
      await flow.sleep('month', '30d');
    });
    await at.cluster.skip('1h');
    expect([seen, at.errors]).toEqual([['do', 'do', 'undo', 'undo', 'undo'], []]);
  });

  it('rolls back if nothing catches it', async () => {
    const at = await world();
    at.answers.set('/mail', status(503));
    const handle = await begun(at, async (flow) => {
      await flow.call('charge', undoable('charge'));
      await flow.call('mail', { url: `${S}/mail`, ...OPTIONAL, compensate: false });
    });
    expect(await at.failure(handle)).toMatchObject({
      kind: 'exhausted',
      step: 'mail',
      reason: 'step mail gave no result in 2 attempts: answered 503',
    });
    expect(at.calls().at(-1)).toBe('compensate charge');
  });

  it('is given up also if its runs are lost', async () => {
    const at = await world();
    const run = (flow: StrictFlow) =>
      flow.call('mail', { ...undoable('mail'), ...OPTIONAL }).catch(attemptsOf);
    at.answers.set('/mail', () => {
      at.deploy(workflowOf(run));
      return Response.json({});
    });
    const handle = await begun(at, run);
    // The first three losses may be another workflow's fault.
    expect(await at.cluster.run(handle.result())).toBe(3 + 2);
  });

  const paying = (url: string) => async (flow: StrictFlow) => {
    const card = {
      url,
      ...WITH_KEY,
      compensate: { url: `${S}/refund`, outcome: ANY_2XX },
      ...OPTIONAL,
    } as const;
    await flow.call('card', card).catch(() => flow.call('wallet', undoable('wallet')));
  };

  it('is repeated until it has a result if its key may have reached the provider', async () => {
    const at = await world();
    let count = 0;
    at.answers.set('/card', () => new Response('{}', { status: ++count < 6 ? 502 : 200 }));
    await at.cluster.run((await begun(at, paying(`${S}/card`))).result());
    expect(at.cluster.calls.filter(({ url }) => url.startsWith(S)).map(({ url }) => url)).toEqual(
      Array.from({ length: 6 }, () => `${S}/card`),
    );
  });

  it('is given up without a refund if its key was never sent', async () => {
    const at = await world();
    await at.cluster.run((await begun(at, paying('http://down/card'))).result());
    expect(at.calls()).toEqual(['action wallet']);
  });

  it('needs a number of attempts', async () => {
    await expect(
      begun(await world(), (flow) => flow.call('a', { url: S, optional: true, compensate: false })),
    ).rejects.toThrow('step a: an optional step needs retry.maxAttempts');
  });
});

describe('onRollback', () => {
  const subscription = async (flow: StrictFlow) => {
    flow.onRollback('close', { url: `${S}/close`, payload: { account: 7 } });
    await flow.call('first', undoable('first'));
    await flow.commit();
    await flow.call('second', undoable('second'));
    await flow.waitFor('go');
  };

  it('runs last and as an action, past a commit point, while the program is down', async () => {
    const at = await world();
    await begun(at, subscription);
    await at.cluster.skip('1m');
    at.crash();
    await at.cluster.run(at.cluster.client.workflow(workflowOf(subscription), 'g').cancel());
    await at.cluster.ended('g');
    expect(at.calls().slice(2)).toEqual(['compensate second', 'action close']);
    expect(at.cluster.calls.at(-1)?.body).toBe('{"account":7}');
  });

  it('does not run after a success', async () => {
    const at = await world();
    const handle = await begun(at, subscription);
    await at.cluster.run(handle.signal('go', null));
    await at.cluster.run(handle.result());
    expect(at.calls()).toEqual(['action first', 'action second']);
  });

  it('runs code until it succeeds, the last cleanup first', async () => {
    const at = await world();
    const seen: string[] = [];
    const handle = await begun(at, async (flow) => {
      flow.onRollback('a', ({ op, branchId }) => seen.push(`${op} ${branchId}`));
      flow.onRollback('b', (_, { attempt }) =>
        attempt < 3 ? Promise.reject(new Error('down')) : seen.push('b'),
      );
      await flow.sleep('nap', 1);
      throw new FailureError('no');
    });
    expect(await at.failure(handle)).toMatchObject({ kind: 'failed' });
    expect(seen).toEqual(['b', 'action a']);
  });

  it('waits for the compensation of a step that an earlier run has given up', async () => {
    const at = await world();
    at.answers.set('/mail', status(500));
    at.answers.set('/undo-mail', status(500));
    let runs = 0;
    const handle = await begun(at, async (flow) => {
      if ((await flow.step('count', () => ++runs, { compensate: false })) === 1) {
        await flow.call('mail', { ...undoable('mail'), ...OPTIONAL }).catch(attemptsOf);
        await flow.continueAsNew(undefined);
      }
      flow.onRollback('close', { url: `${S}/close` });
      await flow.waitFor('go');
    });
    await at.cluster.skip('5m');
    await at.cluster.run(handle.cancel());
    await at.cluster.skip('5m');
    expect(at.calls()).not.toContain('action close~2');
    at.answers.delete('/undo-mail');
    await at.cluster.ended('g');
    expect(at.calls().slice(-2)).toEqual(['compensate mail', 'action close~2']);
  });

  it.each(['before', 'after'])('runs once if cancelled %s the next run has begun', async (when) => {
    const at = await world();
    let runs = 0;
    const run = async (flow: StrictFlow) => {
      const count = await flow.step('count', () => ++runs, { compensate: false });
      flow.onRollback('close', { url: `${S}/close`, payload: count });
      await flow.commit();
      if (count > 1) await flow.waitFor('go');
      await flow.continueAsNew(undefined);
    };
    await begun(at, run);
    const endOutage =
      when === 'before' ? at.cluster.serve('http://program/assent', status(503)) : undefined;
    await at.cluster.skip('1m');
    at.crash();
    await at.cluster.run(at.cluster.client.workflow(workflowOf(run), 'g').cancel());
    await at.cluster.skip('10m');
    endOutage?.();
    at.deploy(workflowOf(run));
    await at.cluster.ended('g');
    expect(at.calls()).toEqual(['action close~2']);
    expect(at.cluster.calls.find(({ url }) => url.startsWith(S))?.body).toBe(
      when === 'before' ? '1' : '2',
    );
  });
});
