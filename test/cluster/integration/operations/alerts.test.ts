// An alert on real nodes, from its opening to its end, across the loss of the leader. Source: docs/internals/protocol.md §9.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { type RealCluster, startCluster, until } from '../../../unit/server/real-nodes.ts';
import { saga } from '../lib/client.ts';
import { ERROR, Participant } from '../lib/participant.ts';

let participant: Participant;
let cluster: RealCluster;

beforeAll(async () => {
  participant = await Participant.start();
  cluster = await startCluster([1, 2, 3], {
    'alerts.webHook': participant.on('hook', ERROR, {}),
    'alerts.retryLimit': '1',
    'alerts.retryDelayMs': '10',
    'alerts.quietMs': '100',
  });
}, 60_000);

afterAll(async () => {
  await cluster.close();
  await participant.stop();
}, 60_000);

it("many failing calls make one alert with dtm's fields, which one leader opens and the next one ends", async () => {
  const leader = await cluster.leader();
  const other = cluster.nodes.find((node) => node !== leader)!;
  const action = participant.on('act', ERROR);
  const target = new URL(action).origin;
  const gids = ['pay-1', 'pay-2', 'pay-3'];
  const steps = [{ action, compensate: '' }];
  const submitAll = () =>
    Promise.all(
      gids.map((gid) =>
        other.submit(saga(gid, steps, { retry_interval: 600, request_timeout: 60 })),
      ),
    );
  const isDelivered = async (state: 'open' | 'ended') => {
    const answer = await other.v1('GET /v1/alerts', { state }).catch(() => undefined);
    return answer?.alerts[0]?.delivery === 'delivered';
  };

  await submitAll();
  await until(() => isDelivered('open'));
  expect(await other.v1('GET /v1/targets/{target}', { target })).toMatchObject({
    health: 'failing',
    alerts: [{ errorKind: 'http_500' }],
  });
  await leader.node.stop();
  participant.on('act', {});
  await until(async () => {
    // A repeated submit makes the next attempt at once.
    await submitAll();
    return isDelivered('ended');
  });

  const { alerts } = await other.v1('GET /v1/alerts');
  expect(alerts).toHaveLength(1);
  const id = alerts[0]?.id;
  // The hook has refused the first attempt, and a message that is repeated says the same.
  const bodies = participant.callsOf('hook').map(({ body }) => body);
  expect(bodies[1]).toBe(bodies[0]);
  expect([...new Set(bodies)].map((body) => JSON.parse(body) as unknown)).toMatchObject([
    {
      branch: action,
      error:
        'your http/grpc result should be specified as in:\nhttps://dtm.pub/summary/arch.html#http\nunkown result will be retried: http_500',
      gid: expect.stringMatching(/^pay-/) as unknown,
      retry_count: 1,
      status: 'submitted',
      id,
      event: 'open',
      target,
    },
    { id, event: 'end', sequence: 2, count: 0, error: alerts[0]?.summary },
  ]);
});
