// A shop on a bad day: something for every page to show.

import { until } from '../../../support/local-cluster.ts';
import type { Stage } from './stage.ts';

export const CAUSE = 'the database is not reachable';

/** `stuck` orders wait for the service of payments. All names begin with `prefix`. */
export async function seedShop({ seed, v1, service }: Stage, prefix: string, stuck: number) {
  const [stock, payments, shipping] = await Promise.all([service(), service(), service()]);
  const steps = [
    `${stock.url}/stock/reserve`,
    `${payments.url}/payments/charge`,
    `${shipping.url}/shipping/book`,
  ];
  const waiting = { fields: { wait_result: true } };
  await Promise.all([
    seed.sagas(`${prefix}renewal`, 8, steps, waiting),
    seed.tcc(`${prefix}booking-1`, steps, waiting),
    seed.tcc(`${prefix}booking-2`, steps, { ...waiting, end: 'abort' }),
    seed.xa(`${prefix}ledger-1`, steps, waiting),
    seed.msg(`${prefix}receipt-1`, steps, waiting),
    seed.workflow(`${prefix}signup-1`, steps),
    v1('POST /v1/topics/{name}/subscribe', { name: `${prefix}order-paid`, url: steps[2]! }),
  ]);
  payments.fail({ status: 503, body: CAUSE });
  const gids = await seed.sagas(`${prefix}order`, stuck, steps, {
    fields: {
      name: `${prefix}checkout`,
      labels: { region: `${prefix}eu`, channel: 'web', tier: 'gold' },
    },
  });
  await until('the orders are stuck', 60_000, async () =>
    (await v1('GET /v1/stuck')).groups.find(
      ({ target, count }) => target === payments.url && count === stuck,
    ),
  );
  /** Lets the last order fail until there is an alert. */
  async function raiseAlert(): Promise<void> {
    const gid = gids.at(-1)!;
    await until('there is an alert', 60_000, async () => {
      if (payments.calls.filter((call) => call.gid === gid).length < 4) {
        await v1('POST /v1/transactions/{gid}/retry', { gid });
      }
      return (await v1('GET /v1/alerts')).alerts.find(({ target }) => target === payments.url);
    });
  }
  return { stock, payments, shipping, steps, gids, raiseAlert };
}
