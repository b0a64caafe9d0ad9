// Whole nodes with the real etcd: clients find them there, and they find the services.

import { randomUUID } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { answerOk, startGrpcService } from '../../../support/grpc-service.ts';
import { type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { startEtcd } from './real-etcd.ts';

const LONG_WAIT = { timeout: 60_000, interval: 50 };
const METHOD = '/busi.Busi/TransIn';

async function nodeWith(flags: Record<string, string>): Promise<RealNode> {
  const cluster = await startCluster([1], flags);
  onTestFinished(cluster.close);
  return cluster.leader();
}

async function service() {
  const started = await startGrpcService(answerOk);
  onTestFinished(() => started.close());
  return started;
}

/** Everything that a client can learn about a saga with one step at this target. */
async function saga(node: RealNode, target: string): Promise<string> {
  const gid = randomUUID();
  const steps = [{ action: target + METHOD, compensate: '' }];
  const body = {
    gid,
    trans_type: 'saga',
    protocol: 'grpc',
    steps,
    payloads: [''],
    wait_result: true,
  };
  return (await node.submit(body)).text + (await node.get(`/v1/transactions/${gid}`)).text;
}

const succeeds = (node: RealNode, target: string) =>
  expect.poll(() => saga(node, target), LONG_WAIT).toContain('"SUCCESS"');

it('a node registers, calls the services of all three frameworks, and withdraws at its stop', async () => {
  const etcd = await startEtcd();
  const { address, seen } = await service();
  await etcd.putLeased('a.rpc/7', address);
  await etcd.ctl('put', '/microservices/b/x', `{"name":"b","endpoints":["grpc://${address}"]}`);
  await etcd.ctl('put', `/ego/c/providers/grpc://${address}`, `{"address":"${address}"}`);
  const node = await nodeWith({
    'discovery.driver': 'dtm-driver-gozero',
    'discovery.target': `etcd://${etcd.address}/dtm`,
  });
  for (const target of [`etcd://${etcd.address}/a.rpc`, 'discovery:///b', 'etcd:///c']) {
    await succeeds(node, target);
  }
  expect(seen.length).toBeGreaterThanOrEqual(3);
  expect(seen[0]?.authority).toBe(address);
  await expect.poll(() => node.metric('assent_etcd_registered'), LONG_WAIT).toBe(1);
  expect(await etcd.read('dtm/')).toContain(`127.0.0.1:${node.config.listen.grpcPort}`);
  await node.node.stop();
  await expect.poll(() => etcd.read('dtm/'), LONG_WAIT).toEqual([]);
  const said = node.logger.records.map(({ message }) => message).join('\n');
  expect(said).toMatch(/^stopping$.*(deregistered from|stays in) etcd.*^stopped$/ms);
});

it('calls follow a service that moves, and go on while etcd is down', async () => {
  const etcd = await startEtcd();
  const [old, moved, node] = await Promise.all([service(), service(), nodeWith({})]);
  const target = `etcd://127.0.0.1:1,${etcd.address}/bank`;
  await etcd.putLeased('bank/1', old.address);
  await succeeds(node, target);
  await etcd.putLeased('bank/1', moved.address);
  await expect
    .poll(() => saga(node, target).then(() => moved.seen.length), LONG_WAIT)
    .toBeGreaterThan(0);
  const failures = () =>
    node.metric('assent_etcd_operations_total{purpose="lookup",outcome="failed"}');
  const before = await failures();
  await etcd.destroy();
  await expect.poll(() => saga(node, target).then(failures), LONG_WAIT).not.toBe(before);
  await succeeds(node, `discov://${etcd.address},127.0.0.1:1/bank`);
  const shown = await node.get(`/v1/targets/${encodeURIComponent(target)}`);
  expect(shown.text).toContain(moved.address);
  await expect
    .poll(() => saga(node, `${target}2`), LONG_WAIT)
    .toContain(`etcd at ${etcd.address} gave no answer`);
});

it('the egress policy judges what etcd lists, and other values stay hidden', async () => {
  const etcd = await startEtcd();
  const forbidden = await service();
  const node = await nodeWith({ 'egress.allow': etcd.address });
  await etcd.putLeased('bank/1', forbidden.address);
  await etcd.ctl('put', 'passwords/1', 'canary:1234');
  const at = (key: string) => saga(node, `etcd://${etcd.address}/${key}`);
  await expect
    .poll(() => at('bank'), LONG_WAIT)
    .toContain(`${forbidden.address} matches nothing in egress.allow`);
  expect(forbidden.seen).toEqual([]);
  await expect.poll(() => at('passwords'), LONG_WAIT).toMatch(/^(?!.*canary).*no instance/s);
  expect(JSON.stringify(node.logger.records)).not.toContain('canary');
});
