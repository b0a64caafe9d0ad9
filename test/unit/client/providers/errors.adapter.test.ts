// PS1: a decline rolls back, and a response that may mean "paid" never does. The cluster judges for a
// saga, and the worker for a workflow. PROPERTY_SEED chooses the responses that precede a repeat.

import fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import * as sdk from '../../../../src/client/index.ts';
import { PROVIDERS, type ProviderName } from '../../../../src/client/providers/data.ts';
import { stepOptionsOnWire } from '../../../../src/client/transactions/step-options.ts';
import { startCluster } from '../../../../src/testing/index.ts';
import { lateAdyen } from '../../../support/late-providers.ts';
import { ERROR_CASES, type ErrorCases, type Response } from './error-cases.ts';

type Operations<Step> = Readonly<Record<string, (options: object) => Step>>;

const PRESETS = { stripe: sdk.stripe, adyen: sdk.adyen, paypal: sdk.paypal, square: sdk.square };
const OPERATIONS = Object.entries(PROVIDERS).flatMap(([provider, { operations }]) =>
  Object.keys(operations).map((name) => [provider as ProviderName, name] as const),
);
const lostResponses = fc.array(fc.constantFrom<Response>([500, {}], [502, {}], [504, {}]), {
  minLength: 1,
  maxLength: 2,
});

/** The provider gives the responses in turn, and then a success. */
function scenesOf({ declines, firstOnly, inDoubt }: ErrorCases) {
  const kinds = [
    [declines, 'failed', 'failed'],
    [firstOnly, 'failed', 'succeed'],
    [inDoubt, 'succeed', 'succeed'],
  ] as const;
  const all = kinds.flatMap(([responses, ...ends]) => responses.map((one) => ({ one, ends })));
  const lost = fc.sample(lostResponses, all.length);
  return all.flatMap(({ one, ends: [first, repeat] }, at) => [
    { responses: [one], end: first },
    { responses: [...(lost[at] ?? []), one], end: repeat },
  ]);
}

async function started() {
  const cluster = await startCluster();
  onTestFinished(() => cluster.close());
  return cluster;
}

it.each(OPERATIONS)('%s.%s', async (provider, operation) => {
  const cases = ERROR_CASES[`${provider}.${operation}`]!;
  const cluster = await started();
  const presetOf = (gid: string) => PRESETS[provider].at(`http://${gid}.pay`);
  const order = sdk.createWorkflow({
    name: 'order',
    input: sdk.typed<string>(),
    run: async (flow, gid) => {
      const operations = presetOf(gid) as unknown as Operations<never>;
      await flow.call('pay', operations[operation]!(cases.options));
    },
  });
  const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [order] });
  cluster.serve('http://shop', sdk.createRouter({ '/resume': worker }, { signature: false }).fetch);
  const scenes = scenesOf(cases).flatMap((scene, at) =>
    ['saga', 'workflow'].map((pattern) => ({ ...scene, gid: `${pattern}-${at}` })),
  );
  for (const { gid, responses } of scenes) {
    const due = [...responses];
    cluster.serve(`http://${gid}.pay`, () => {
      const [status, body] = due.shift() ?? [
        200,
        { ...cases.success, ...(cases.isPending && { pspReference: gid }) },
      ];
      return Response.json(body, { status });
    });
    const step = (presetOf(gid).saga as unknown as Operations<never>)[operation]!(cases.options);
    await cluster.run<unknown>(
      gid.startsWith('saga')
        ? cluster.client.saga({ gid }).add(step).submit()
        : worker.start(order, gid, { gid }),
    );
  }
  await cluster.skip('10m');
  if (cases.isPending) {
    const { forward } = lateAdyen(cluster);
    for (const { gid } of scenes) await forward(operation.toUpperCase(), gid);
    await cluster.skip('1m');
  }
  const wrong: string[] = [];
  for (const { gid, responses, end } of scenes) {
    const status = (await cluster.run(cluster.client.query(gid)))?.status;
    if (status !== end) wrong.push(`${gid} is ${status} after ${JSON.stringify(responses)}`);
  }
  expect(wrong).toEqual([]);
});

it.each<sdk.ProviderRefusal>([500, { status: 500 }, { status: 500, path: '/code', except: ['a'] }])(
  'a 5xx refuses only by a list of codes, and not as %j',
  async (refusal) => {
    const cluster = await started();
    const step = sdk.stripe.saga.refund({ payload: {}, refusedBy: [refusal] });
    await expect(cluster.run(cluster.client.saga({ gid: 'g' }).add(step).submit())).rejects.toThrow(
      'a 5xx with values',
    );
  },
);

it('a 5xx travels as text, because refused_by cannot hold it', () => {
  const step = sdk.adyen.saga.refund(ERROR_CASES['adyen.refund']?.options as never);
  expect(stepOptionsOnWire(step, {})).toMatchObject({
    refused_by: [400, { status: 422 }],
    refused_by_5xx:
      '[{"status":500,"path":"/errorCode","values":["905","905_1","905_2","905_3","905_4","905_5","905_6","907"]}]',
  });
});

it.each([
  [{}, { off_session: true }],
  [{ setup_future_usage: 'off_session' }, {}],
])('allowed_payment_method_types replaces the automatic methods, with %j', (more, added) => {
  const payload = { amount: 9, currency: 'eur', allowed_payment_method_types: ['card'], ...more };
  expect(JSON.parse(JSON.stringify(sdk.stripe.paymentIntent({ payload }).payload))).toEqual({
    ...payload,
    ...added,
    confirm: true,
    capture_method: 'automatic',
  });
});
