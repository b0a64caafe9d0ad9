import { expect, it } from 'vitest';
import { createWorkflow, type StrictFlow, typed } from '../../../src/client/index.ts';
import { explore } from '../../../src/testing/index.ts';
import { WITH_KEY } from '../../support/outcomes.ts';
import { CHARGES, findingOf, only, ordering, type Scene, sceneOf } from './payment-scenes.ts';

const SECRET = 'sk_test/4eC39+Hq';
const secrets = ['another secret', SECRET];
const headers = { Authorization: `Bearer ${SECRET}` };

const saga =
  (more: object): Scene['transaction'] =>
  ({ client }) =>
    client
      .saga({ gid: 'order-1' })
      .add({ action: CHARGES, compensate: '', ...more })
      .submit();
const calling = (more: object) =>
  ordering((flow) => flow.call('pay', { url: CHARGES, compensate: false, ...more }));
const withInput: Scene['transaction'] = ({ client }) => {
  const run = (flow: StrictFlow) => flow.call('pay', { url: CHARGES, compensate: false });
  const order = createWorkflow({ name: 'order', input: typed<{ key: string }>(), run });
  const worker = client.worker({
    callback: 'http://shop',
    workflows: [order],
    verifyCallback: false,
  });
  return worker.start(order, { key: SECRET }, { gid: 'order-1' });
};

const publishing: Scene['transaction'] = ({ client }) => {
  const order = createWorkflow({
    name: 'order',
    progress: typed<string>(),
    run(flow) {
      flow.setProgress(SECRET);
      return Promise.resolve();
    },
  });
  const options = { callback: 'http://shop', workflows: [order], verifyCallback: false };
  const worker = client.worker(options);
  return worker.start(order, undefined, { gid: 'order-1' });
};

it.each<[string, Scene['transaction']]>([
  ['the headers', saga({ headers })],
  ['the headers', calling({ headers, ...WITH_KEY })],
  ['a URL', saga({ action: `${CHARGES}?key=${encodeURIComponent(SECRET)}` })],
  ['the input', withInput],
  ['a payload, signal or result', saga({ payload: { key: SECRET } })],
  ['a payload, signal or result', saga({ payload: { more: 'x'.repeat(200_000), key: SECRET } })],
  [
    'a payload, signal or result',
    ordering((flow) => flow.step('login', () => SECRET, { compensate: false })),
  ],
  ['the progress', publishing],
  ['the record', saga({ name: SECRET })],
])('finds a secret in %s', async (place, transaction) => {
  const { message } = await findingOf({ ...sceneOf(transaction), secrets });
  expect(message).toContain(`secrets[1] is stored in ${place} of the transaction order-1`);
});

it('finds a secret that only a failure stores', async () => {
  const paying = ordering((flow, { provider }) =>
    flow.step(
      'pay',
      async () => {
        const request = { method: 'POST', headers: { 'Idempotency-Key': 'a' } };
        if (!(await provider.fetch(CHARGES, request)).ok) throw new Error(`failed with ${SECRET}`);
      },
      { compensate: false },
    ),
  );
  const { message } = await findingOf({ ...sceneOf(paying), ...only('server-error'), secrets });
  expect(message).toMatch(/^After 1 failure, secrets\[1\] is stored in a response or an error/);
});

it('accepts a secret that is sent, but not stored', async () => {
  const exploration = await explore({
    ...sceneOf(calling({ headers }), { authorize: (sent) => sent.has('authorization') }),
    secrets,
    depth: 0,
  });
  expect(exploration.outcomes.succeeded).toBe(1);
});

it.each([[SECRET], [['short']], [[undefined]]])('rejects the secrets %j', async (given) => {
  await expect(explore({ ...sceneOf(saga({})), secrets: given as never })).rejects.toThrow(
    'secrets must be a list of texts of at least 8 characters',
  );
});
