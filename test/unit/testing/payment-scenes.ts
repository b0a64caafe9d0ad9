// A customer's account at a provider, and scenarios in which a workflow or a saga charges it.

import { expect } from 'vitest';
import {
  createRouter,
  createWorkflow,
  StepRefusedError,
  type StrictFlow,
} from '../../../src/client/index.ts';
import {
  ExplorationError,
  explore,
  type FailureKind,
  type ProviderOptions,
  type Scenario,
  type TestCluster,
} from '../../../src/testing/index.ts';

export const PRICE = 1_000;
export const [CHARGES, REFUNDS, CREDITS] = [
  'http://pay/charges',
  'http://pay/refunds',
  'http://pay/credits',
];

export function accountOn(cluster: TestCluster, options: Partial<ProviderOptions> = {}) {
  const charges: { isRefunded: boolean }[] = [];
  let credited = 0;
  const provider = cluster.provider('http://pay', {
    routes: {
      'POST /charges': ({ body }) =>
        body['card'] === 'empty'
          ? Response.json({ error: 'card_declined' }, { status: 402 })
          : { id: charges.push({ isRefunded: false }) - 1 },
      // All that the order has paid so far.
      'POST /refunds': () => {
        for (const charge of charges) charge.isRefunded = true;
      },
      'POST /charges/{id}/refund': ({ params }) => {
        charges[Number(params['id'])]!.isRefunded = true;
      },
      'POST /credits': () => {
        credited += PRICE;
      },
      'GET /requests/{key}': ({ params }): Response => provider.lookup(params['key']!),
    },
    ...options,
  });
  cluster.serve('http://shop/ship', () => Response.json({}));
  const paid = () => charges.filter(({ isRefunded }) => !isRefunded).length * PRICE - credited;
  return { provider, paid };
}

export type Account = ReturnType<typeof accountOn>;
export type Scene = Scenario<Account>;

export function sceneOf(
  transaction: Scene['transaction'],
  options?: Partial<ProviderOptions>,
): Scene {
  return {
    withoutReceipts: ['http://pay', 'http://shop/ship'],
    setup: (cluster) => accountOn(cluster, options),
    transaction,
    invariant({ paid }, { status }) {
      if (paid() !== (status === 'succeed' ? PRICE : 0))
        throw new Error(`${status}, paid ${paid()}`);
    },
  };
}

export function ordering(
  run: (flow: StrictFlow, account: Account) => Promise<unknown>,
  more: { headers?: Record<string, string> } = {},
) {
  return (cluster: TestCluster, account: Account) => {
    const order = createWorkflow({ name: 'order', ...more, run: (flow) => run(flow, account) });
    const worker = cluster.client.worker({ callback: 'http://shop/resume', workflows: [order] });
    cluster.serve('http://shop', createRouter({ '/resume': worker }, { signature: false }).fetch);
    return worker.start(order, undefined, { gid: 'order-1' });
  };
}

/** Tries the next card after a refusal. */
export async function withAnyCard(cards: string[], charge: (card: string) => Promise<unknown>) {
  for (const card of cards.slice(0, -1)) {
    try {
      return await charge(card);
    } catch (error) {
      if (!(error instanceof StepRefusedError)) throw error;
    }
  }
  return await charge(cards.at(-1)!);
}

export const only = (...kinds: FailureKind[]): Pick<Scene, 'allow'> => ({
  allow: ({ kind }) => kinds.includes(kind),
});

export async function findingOf(scene: Scene): Promise<ExplorationError> {
  const error = await explore(scene).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ExplorationError);
  return error as ExplorationError;
}
