// The obvious code against a provider moves money wrongly. The kit must find each mistake.

import { describe, expect, it } from 'vitest';
import { FailureError, type StrictFlow } from '../../../src/client/index.ts';
import { explore } from '../../../src/testing/index.ts';
import {
  CHARGES,
  CREDITS,
  findingOf,
  only,
  ordering,
  REFUNDS,
  type Scene,
  sceneOf,
  withAnyCard,
} from './payment-scenes.ts';

const ownKey = (flow: StrictFlow, name: string) => ({ 'Idempotency-Key': `${flow.gid}:${name}` });
const refund = { url: REFUNDS };
const refunded = ordering((flow) =>
  flow.call('charge', {
    url: CHARGES,
    headers: ownKey(flow, 'charge'),
    refusedBy: [402],
    compensate: refund,
  }),
);

describe('a key in a header of its own', () => {
  it('charges a second card when the key is in use', async () => {
    const paying = ordering((flow) =>
      withAnyCard(['first', 'second'], (card) =>
        flow.call(card, {
          url: CHARGES,
          payload: { card },
          headers: ownKey(flow, card),
          refusedBy: [402],
          compensate: false,
        }),
      ),
    );
    const { message } = await findingOf({ ...sceneOf(paying), ...only('slow') });
    expect(message).toMatch(/succeed, paid 2000.*is slow.*409.*"second".*Only now/s);
  });

  it('lets the refund overtake the charge', async () => {
    const { message, failures } = await findingOf(sceneOf(refunded));
    expect(failures).toMatchObject([{ kind: 'slow', branchId: 'charge' }]);
    expect(message).toMatch(/failed, paid 1000.*409.*compensation.*Only now/s);
  });

  it('charges again when the key has expired', async () => {
    const scene = sceneOf(refunded, { keyLifetime: '6h' });
    const { message, seed } = await findingOf({ ...scene, ...only('key-expiry') });
    expect(message).toMatch(/succeed, paid 2000.*nothing runs for 6h/s);
    await expect(explore({ ...scene, seed })).rejects.toThrow('paid 2000');
  });

  it('refunds twice after a 502', async () => {
    const failing = ordering(async (flow) => {
      const headers = ownKey(flow, 'charge');
      await flow.call('charge', { url: CHARGES, headers, compensate: { url: CREDITS } });
      throw new FailureError('out of stock');
    });
    const { message } = await findingOf({ ...sceneOf(failing), ...only('server-error') });
    expect(message).toMatch(/failed, paid -1000.*compensation.*502/s);
  });

  it.each([
    [false, /failed, paid 1000/],
    [true, /does not end.*422/s],
  ])("is sent with a saga's refund too (comparesRequests: %s)", async (comparesRequests, words) => {
    const saga: Scene['transaction'] = ({ client }) =>
      client
        .saga()
        .add({ action: CHARGES, compensate: REFUNDS, headers: { 'Idempotency-Key': 'order-1' } })
        .add({ action: 'http://shop/ship', compensate: '' })
        .submit();
    const { message } = await findingOf({
      ...sceneOf(saga, { comparesRequests }),
      // After a day the key is new again, and the refund is accepted.
      within: '12h',
      allow: ({ kind, branchId }) => kind === 'refusal' && branchId === '02',
    });
    expect(message).toMatch(words);
  });
});

it('finds that a declined card refunds what the next one has paid', async () => {
  const paying = ordering((flow) =>
    withAnyCard(['first', 'second'], (card) =>
      flow.call(card, { url: CHARGES, payload: { card }, refusedBy: [402], compensate: refund }),
    ),
  );
  const { message } = await findingOf({ ...sceneOf(paying), ...only('refusal') });
  expect(message).toMatch(/succeed, paid 0.*declined with 402/s);
});

it("fails the calls of a provider's SDK in a step", async () => {
  const charging = (headers: Record<string, string>): Scene => ({
    ...sceneOf(
      ordering((flow, { provider }) =>
        flow.step(
          'charge',
          async () => {
            const response = await provider.fetch(CHARGES, { method: 'POST', headers });
            if (!response.ok) throw new Error(`status ${response.status}`);
          },
          { compensate: false },
        ),
      ),
    ),
    ...only('slow', 'server-error', 'late'),
  });
  const { failures } = await findingOf(charging({}));
  expect(failures).toMatchObject([{ url: CHARGES, branchId: 'charge', op: 'action' }]);
  expect(await explore(charging({ 'Idempotency-Key': 'a' }))).toMatchObject({ isComplete: true });
});

describe("a secret in a workflow's headers", () => {
  const headers = { 'X-Secret': 'old' };
  const charging = (flow: StrictFlow) => flow.call('charge', { url: CHARGES, compensate: refund });

  it('reaches the provider', async () => {
    const { message } = await findingOf({
      ...sceneOf(ordering(charging, { headers })),
      invariant: ({ provider }) => provider.calls.every((call) => !('x-secret' in call.headers)),
    });
    expect(message).toContain('Without any failure, the invariant does not hold');
  });

  it('is readable by a query', async () => {
    const scene = sceneOf(ordering(charging, { headers: { 'X-Internal': 'opens-refunds' } }));
    const { problem, message } = await findingOf({ ...scene, secrets: ['opens-refunds'] });
    expect(problem).toBe('secret');
    expect(message).toMatch(
      /^Without any failure, secrets\[0\] is stored in the headers .* a query/,
    );
    expect(await explore({ ...scene, depth: 0 })).toMatchObject({ isComplete: true });
  });

  it('strands the refund when it is rotated', async () => {
    let secret = '';
    const waiting = ordering((flow) => charging(flow).then(() => flow.sleep('ship', '1h')), {
      headers,
    });
    const rotating: Scene['transaction'] = async (cluster, account) => {
      secret = 'old';
      const handle = await waiting(cluster, account);
      await cluster.skip('1m');
      secret = 'new';
      await handle.cancel('the customer has withdrawn');
    };
    const authorize = (sent: Headers) => sent.get('x-secret') === secret;
    const { message } = await findingOf(sceneOf(rotating, { authorize }));
    expect(message).toMatch(/does not end.*compensation.*401/s);
  });
});
