// What attempts record, and what later calls tell a barrier, with the cluster and a worker as callers.

import { describe, expect, it } from 'vitest';
import { type Branch, FailureError } from '../../../../src/client/index.ts';
import { mayHaveTakenEffect } from '../../../../src/engine/transaction/index.ts';
import { operatorOf } from './operator.ts';
import { begun, S, status, type World, world } from './world.ts';

const [PAY, UNDO, SHIP] = [`${S}/pay`, `${S}/undo`, `${S}/ship`];

const saga = ({ cluster }: World, pivot = false): Promise<unknown> =>
  cluster.run(
    cluster.client
      .saga({ gid: 'g', retryIntervalSeconds: 7_200 })
      .add({ action: PAY, compensate: pivot ? '' : UNDO, pivot })
      .add({ action: SHIP, compensate: '' })
      .submit(),
  );

const workflow = (at: World, pivot = false): Promise<unknown> =>
  begun(at, async (flow) => {
    const retry = { initialInterval: '2h' } as const;
    await flow.call('pay', {
      url: PAY,
      retry,
      ...(pivot ? { pivot } : { compensate: { url: UNDO } }),
    });
    await flow.call('ship', { url: SHIP, retry, compensate: false });
  });

/** The hints of the calls of a URL, which gives the responses in turn. An age is shown as `old`. */
function hintsAt({ cluster }: World, url: string, ...replies: ResponseInit[]): string[] {
  const seen: string[] = [];
  cluster.serve(url, (request: Request) => {
    const hints = /\?(.*?)&?branch_id=/.exec(request.url)![1]!;
    seen.push(hints.replace(/barrier_age=\d{4,5}\b/, 'old'));
    return Response.json({}, replies[seen.length - 1]);
  });
  return seen;
}

const receipt = (text: string) => ({ headers: { 'assent-barrier': text } });

describe.each([
  ['a saga', saga, '01'],
  ['a workflow', workflow, 'pay'],
])('in %s', (_, start, branchId) => {
  it.each([
    ['sent', status(404), false],
    ['indirect', () => Response.redirect(`${S}/receipt`, 303), true],
  ])('a 404 is recorded as %s', async (delivery, answer, isInDoubt) => {
    const at = await world();
    at.answers.set('/pay', answer).set('/receipt', status(404));
    await start(at);
    await at.cluster.skip('1m');
    const { definition, state } = await operatorOf(at).read();
    const row = definition.branches.findIndex(({ url }) => url === PAY);
    const attempt = state.branches[row]!.firstAttempts[0]!;
    expect(attempt.error).toEqual({ kind: 'http_404', delivery });
    expect(mayHaveTakenEffect(attempt)).toBe(isInDoubt);
    expect(mayHaveTakenEffect({ ...attempt, error: undefined })).toBe(true);
  });

  it.each([
    ['01.03', 'barrier_ids=01.03'],
    ['none', ''],
    ['01&op=x', 'old'],
  ])('BH1: after the receipt %s, a late compensation is told %j', async (text, hints) => {
    const at = await world();
    hintsAt(at, PAY, receipt(text));
    hintsAt(at, SHIP, { status: 425 }, { status: 409 });
    const undone = hintsAt(at, UNDO);
    await start(at);
    await at.cluster.skip('3h');
    expect(undone).toEqual([hints]);
  });

  it.each<[ResponseInit, string]>([
    [{ status: 502 }, 'old'],
    [{ status: 429 }, ''],
    [{ status: 425, ...receipt('none') }, ''],
    [{ status: 425, ...receipt('01') }, 'barrier_ids=01'],
  ])('BH2: after %j, a late repeat is told %j', async (first, hints) => {
    const at = await world();
    const paid = hintsAt(at, PAY, first);
    await start(at);
    await at.cluster.skip('3h');
    expect(paid).toEqual(['', hints]);
  });

  it.each<[string, ResponseInit[], string[]]>([
    ['rejects the parameter', [{ status: 400 }, { status: 503 }], ['old', '', '']],
    ['has failed on it', [{ status: 500 }, { status: 400 }], ['old', 'old', 'old']],
    ['sends receipts', [{ status: 400, ...receipt('none') }], ['old', 'old']],
  ])('BH3: the ages for a service that %s', async (_, replies, hints) => {
    const at = await world();
    hintsAt(at, SHIP, { status: 425 }, { status: 409 });
    const undone = hintsAt(at, UNDO, ...replies);
    await start(at);
    await at.cluster.skip('12h');
    expect(undone).toEqual(hints);
  });

  it('no record is expected of an action that an operator has marked as done', async () => {
    const at = await world();
    at.answers.set('/pay', status(502)).set('/ship', status(409));
    const undone = hintsAt(at, UNDO);
    await start(at);
    await at.cluster.skip('90m');
    await operatorOf(at).resolve(branchId, {
      outcome: 'succeeded',
      ...(start === workflow && { response: '{}' }),
    });
    await at.cluster.skip('1m');
    expect(undone).toEqual(['']);
  });

  it("a pivot's calls are marked, and in a saga those whose refusal is retried", async () => {
    const at = await world();
    const seen = [hintsAt(at, PAY), hintsAt(at, SHIP)];
    await start(at, true);
    await at.cluster.ended('g');
    expect(seen).toEqual([['barrier_pivot=1'], [start === workflow ? '' : 'barrier_retried=1']]);
  });
});

it('code reports its barrier calls, and gets the hints in its branch', async () => {
  const at = await world();
  const seen: Branch['hints'][] = [];
  await begun(at, async (flow) => {
    await flow.step('pay', (branch) => branch.recorded.push('01'), {
      compensate: (branch) => seen.push(branch.hints),
    });
    const refuse = (branch: Branch): never => {
      seen.push(branch.hints);
      throw new FailureError('declined');
    };
    await flow.step('ship', refuse, { pivot: true, barrier: true });
  });
  await at.cluster.ended('g');
  expect(seen).toMatchObject([{ isPivot: true }, { isPivot: false, ids: ['01'] }]);
});

describe('a step without a key', () => {
  const payload = { idempotency_key: '{idempotency_key}' };

  it('is rejected in a saga if the placeholder would be its key, but not in free text', async () => {
    const { cluster } = await world();
    const submit = (body: object) =>
      cluster.run(
        cluster.client
          .saga({ gid: 'g' })
          .add({ action: PAY, compensate: '', payload: { ...body } })
          .submit(),
      );
    await expect(submit(payload)).rejects.toThrow('has no idempotency');
    await submit({ note: '{idempotency_key}' });
    expect(await cluster.ended('g')).toMatchObject({ status: 'succeed' });
  });

  it.each([{ payload, compensate: false } as const, { compensate: { url: UNDO, payload } }])(
    'is not sent by a workflow with %j',
    async (options) => {
      const at = await world();
      const paid = hintsAt(at, PAY);
      await begun(at, async (flow) => {
        await flow.call('ship', { url: SHIP, compensate: false });
        await flow.call('pay', { url: PAY, ...options });
      });
      await at.cluster.skip('1m');
      expect(paid).toEqual([]);
      expect((await at.cluster.client.query('g'))?.lastError).toContain('has no idempotency');
    },
  );
});
