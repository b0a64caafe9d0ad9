// The scenes of payment-mistakes.slow.test.ts, written with `idempotency`, keep the balance.

import { expect, it } from 'vitest';
import { FailureError, type StepContext, type StrictFlow } from '../../../src/client/index.ts';
import { explore } from '../../../src/testing/index.ts';
import { ANY_2XX, WITH_KEY } from '../../support/outcomes.ts';
import {
  CHARGES,
  CREDITS,
  only,
  ordering,
  REFUNDS,
  type Scene,
  sceneOf,
  withAnyCard,
} from './payment-scenes.ts';

const keyed = { url: CHARGES, ...WITH_KEY, refusedBy: [402] } as const;
const byId = { url: `${CHARGES}/{id}/refund`, inputs: { id: '/id' }, outcome: ANY_2XX } as const;
const paying = (cards: string[]) =>
  ordering((flow) =>
    withAnyCard(cards, (card) =>
      flow.call(card, {
        ...keyed,
        payload: { card },
        compensate: { url: REFUNDS, outcome: ANY_2XX },
      }),
    ),
  );
const outOfStock = (charge: (flow: StrictFlow) => Promise<unknown>): Scene => ({
  ...sceneOf(
    ordering(async (flow) => {
      await charge(flow);
      throw new FailureError('out of stock');
    }),
  ),
  mustSucceed: false,
});

const SCENES: Record<string, Scene> = {
  'two cards': sceneOf(paying(['first', 'second'])),
  'a declined card': sceneOf(paying(['empty', 'second'])),
  'a refund that is not idempotent by itself': outOfStock((flow) =>
    flow.call('charge', { ...keyed, compensate: { url: CREDITS, outcome: ANY_2XX } }),
  ),
  "a refund by the charge's id": outOfStock((flow) =>
    flow.call('charge', { ...keyed, compensate: byId }),
  ),
  'a lookup': sceneOf(
    ordering((flow) =>
      flow.call('charge', {
        ...keyed,
        // Longer than a call can be late in the kit.
        idempotency: {
          lookup: { url: 'http://pay/requests/{idempotency_key}', settleTime: '15m' },
        },
        retry: { maxAttempts: 1 },
        compensate: byId,
      }),
    ),
  ),
  "a provider's SDK": sceneOf(
    ordering((flow, { provider }) => {
      const post = async (url: string, { idempotencyKey = '' }: StepContext) => {
        const headers = { 'Idempotency-Key': idempotencyKey };
        const { status } = await provider.fetch(url, { method: 'POST', headers });
        if (status === 402) throw new FailureError('declined');
        if (status !== 200) throw new Error(`status ${status}`);
      };
      return flow.step('charge', (_branch, context) => post(CHARGES, context), {
        idempotency: 'key',
        compensate: (_branch, _result, context) => post(CREDITS, context),
      });
    }),
  ),
  'a saga': sceneOf(({ client }) =>
    client
      .saga({ timeoutToFailSeconds: 600 })
      .add({
        action: CHARGES,
        compensate: CREDITS,
        payload: {},
        ...WITH_KEY,
        compensateOutcome: ANY_2XX,
        refusedBy: [402],
      })
      .add({ action: 'http://shop/ship', compensate: '' })
      .submit(),
  ),
};

it.each(Object.entries(SCENES))(
  '%s survives any failure',
  { timeout: 300_000 },
  async (_name, scene) => {
    expect(await explore({ ...scene, depth: 1 })).toMatchObject({
      isComplete: true,
    });
  },
);

it.each(Object.entries(SCENES))(
  '%s survives two failures at the provider',
  { timeout: 600_000 },
  async (_name, scene) => {
    const allow: Scene['allow'] = ({ url }) =>
      url.startsWith('http://pay') || url.endsWith('/ship');
    expect(await explore({ ...scene, allow })).toMatchObject({ depth: 2, isComplete: true });
  },
);

it("knows the step of a call without dtm's query", async () => {
  const seen = new Set<string>();
  await explore({
    ...SCENES['a saga']!,
    depth: 2,
    allow({ kind, url, branchId, op }) {
      if (url.startsWith('http://pay')) seen.add(`${op} ${branchId}`);
      return kind === 'refusal';
    },
  });
  expect([...seen]).toEqual(['action 01', 'compensate 01']);
});

it('is stuck when the key has expired, and does not charge again', async () => {
  const { outcomes, summary } = await explore({ ...SCENES['two cards']!, ...only('key-expiry') });
  expect(outcomes).toMatchObject({ succeeded: 1, rolledBack: 0, other: 1 });
  expect(summary).toContain('1 left to an operator');
});
