// A repeated submit of a saga with idempotency keys, as after a lost response (P6).

import { expect, it, onTestFinished } from 'vitest';
import { GidTakenError, RefusedError } from '../../../src/client/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { ANY_2XX } from '../../support/outcomes.ts';

async function declined() {
  const cluster = await startCluster({
    services: { 'http://pay': () => new Response(null, { status: 402 }) },
  });
  onTestFinished(() => cluster.close());
  const submit = (cents: number, path: `/${string}`) =>
    cluster.run(
      cluster.client
        .saga({ gid: 'g' })
        .add({
          action: 'http://pay/charges',
          compensate: 'http://pay/refunds',
          payload: { cents },
          idempotency: { lifetime: '1h' },
          refusedBy: [402],
          outcome: ANY_2XX,
          compensateOutcome: ANY_2XX,
          method: 'PUT',
          encoding: 'form',
          compensatePayload: { reason: 'rollback' },
          compensateInputs: { charge: { path } },
        })
        .submit(),
    );
  await submit(100, '/id');
  await cluster.ended('g');
  return submit;
}

it('is told that its saga was rolled back, and not that the gid is taken', async () => {
  const submit = await declined();
  await expect(submit(100, '/id')).rejects.toBeInstanceOf(RefusedError);
  await expect(submit(100, '/id')).rejects.toMatchObject({ code: 'REFUSED', outcome: 'none' });
});

it('with another payload or other inputs is another transaction', async () => {
  const submit = await declined();
  await expect(submit(200, '/id')).rejects.toBeInstanceOf(GidTakenError);
  await expect(submit(100, '/other')).rejects.toBeInstanceOf(GidTakenError);
});
