// The life of a StatefulSet, played with three real nodes. Each test goes on from where the one before has ended.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectHttp2, type IncomingHttpHeaders } from 'node:http2';
import { connect } from 'node:net';
import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { freePortRange } from '../../helpers/free-ports.ts';
import { newAuthority } from '../../integration/lib/authority.ts';
import { Participant } from '../../integration/lib/participant.ts';
import { CHART, Manifests, type ProbeName } from './chart.ts';
import { Kubelet, type Pod } from './kubelet.ts';
import { SUBMIT, startService, Traffic } from './traffic.ts';

/** For so long, a pod that was deleted still gets new connections. */
const ENDPOINT_LAG_SECONDS = 7;
const PATIENTLY = { timeout: 120_000, interval: 100 };

const first = await freePortRange(4);
const ports = { http: first, grpc: first + 1, peers: first + 2, monitoring: first + 3 };
const values = {
  ports,
  // The played DNS keeps no old answers.
  preStopSeconds: 10,
  adminToken: { secretName: 'admin' },
  tls: { peers: { secretName: 'peers' } },
  settings: {
    security: { allowedHosts: 'assent.example' },
    log: { segmentBytes: '8MiB', ballastBytes: 0 },
    // These are only upper bounds, which a slow machine must not reach.
    api: { operationTimeoutMs: '60s', receiveTimeoutMs: '120s' },
    transactions: { requestTimeoutMs: '60s' },
    shutdown: { handOverTimeoutMs: 20_000 },
  },
};
const manifests = new Manifests(values);
const { replicas } = manifests.get('StatefulSet').spec;
const { ca, cert, key } = newAuthority().peer;
const kubelet = new Kubelet(manifests, {
  'assent-cluster': { secret: randomUUID() },
  admin: { token: randomUUID() },
  peers: { 'ca.crt': ca, 'tls.crt': cert, 'tls.key': key },
});
const { pods } = kubelet;
const participant = await Participant.start();
const traffic = new Traffic(participant);

beforeEach(({ onTestFailed }) => {
  onTestFailed(() => {
    for (const { name, log } of pods) process.stderr.write(`${name}:\n${log.slice(-2_000)}\n`);
  });
});

afterAll(() => Promise.all([kubelet.close(), participant.stop()]));

async function passed(pod: Pod, probe: ProbeName): Promise<void> {
  await expect.poll(() => kubelet.passes(pod, probe), PATIENTLY).toBe(true);
}

/** It must neither be killed nor get requests. */
async function waits(pod: Pod, logged: string): Promise<void> {
  await expect.poll(() => pod.log, PATIENTLY).toContain(logged);
  expect(await kubelet.passes(pod, 'startupProbe')).toBe(true);
  expect(await kubelet.passes(pod, 'livenessProbe')).toBe(true);
  expect(await kubelet.passes(pod, 'readinessProbe')).toBe(false);
}

function helmTest(): Promise<string> {
  return kubelet.exec(pods[0]!, ...manifests.get('Pod', 'assent-test').spec.containers[0].command);
}

async function succeeded({ ip }: Pod): Promise<string[]> {
  const gids: string[] = [];
  let position = '';
  do {
    const query = new URLSearchParams({ status: 'succeed', limit: '1000', position }).toString();
    const answer = await fetch(`http://${ip}:${ports.http}/api/dtmsvr/all?${query}`);
    const page = (await answer.json()) as {
      transactions: { gid: string }[];
      next_position: string;
    };
    gids.push(...page.transactions.map(({ gid }) => gid));
    position = page.next_position;
  } while (position !== '');
  return gids.sort();
}

/**
 * The gRPC status of a call that has begun when the pod sends its clients away, and whose message arrives after that. By then, an
 * idle HTTP connection must be closed, because its next request could be refused.
 */
async function unluckyCall({ ip }: Pod): Promise<unknown> {
  const idle = connect({ host: ip, port: ports.http }).resume();
  idle.write('GET /api/ping HTTP/1.1\r\nhost: assent\r\n\r\n');
  const session = connectHttp2(`http://${ip}:${ports.grpc}`);
  const call = session.request({
    ':method': 'POST',
    ':path': SUBMIT.path,
    'content-type': 'application/grpc',
  });
  let status: unknown;
  for (const event of ['response', 'trailers']) {
    call.on(event, (headers: IncomingHttpHeaders) => {
      status = headers['grpc-status'];
    });
  }
  const message = SUBMIT.requestSerialize(traffic.grpcSaga());
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  call.resume().write(prefix);
  const sentAway = Promise.all([once(session, 'goaway'), once(idle, 'close')]);
  await Promise.all([once(call, 'close'), sentAway.then(() => call.end(message))]);
  return status;
}

it('empty pods wait for their names to appear in DNS, and then found a cluster', async () => {
  for (let ordinal = 0; ordinal < replicas; ordinal += 1) kubelet.start(ordinal);
  for (const pod of pods) await waits(pod, 'ENOTFOUND');
  for (const pod of pods) kubelet.publish(pod);
  for (const pod of pods) await passed(pod, 'readinessProbe');
  await expect.poll(helmTest, PATIENTLY).toMatch(/^(assent-\d\S+ ok\n){3}$/);
});

it('a rolling restart to new addresses fails no request, and every saga is done', async () => {
  const endpoints = new Set(pods.map(({ ip }) => ip));
  const services = [
    await startService(ports.http, endpoints),
    await startService(ports.grpc, endpoints),
  ];
  onTestFinished(async () => {
    await traffic.stop();
    for (const service of services) service.close();
  });
  traffic.start(ports, replicas);
  for (let ordinal = replicas - 1; ordinal >= 0; ordinal -= 1) {
    const old = pods[ordinal]!;
    const [end, status] = await Promise.all([
      kubelet.delete(old, (seconds) => traffic.seconds(seconds)),
      unluckyCall(old).catch(String),
      traffic.seconds(ENDPOINT_LAG_SECONDS).then(() => endpoints.delete(old.ip)),
    ]);
    expect.soft({ end, status }).toEqual({ end: [0, null], status: '0' });
    const pod = kubelet.start(ordinal);
    // The others still call its old address, so it cannot catch up.
    await waits(pod, 'the replica is open');
    kubelet.publish(pod);
    await passed(pod, 'readinessProbe');
    endpoints.add(pod.ip);
  }
  await traffic.seconds(replicas);
  await traffic.stop();

  expect(traffic.failures).toEqual([]);
  await expect.poll(() => succeeded(pods[0]!), PATIENTLY).toEqual(traffic.gids.toSorted());
  // A barrier drops a repeated call, which any election may cause.
  const effects = participant.calls.map(({ name, query }) => `${name} ${query.get('gid')}`);
  expect(new Set(effects)).toEqual(new Set(traffic.gids.map((gid) => `action ${gid}`)));
});

it('a pod that has lost its volume founds nothing, and has all sagas once it is admitted', async () => {
  await kubelet.kill(pods[1]!);
  kubelet.loseVolume(pods[1]!);
  const pod = kubelet.start(1);
  kubelet.publish(pod);
  await waits(pod, 'belongs to a cluster already');
  await expect(helmTest()).rejects.toMatchObject({ code: 1, stderr: '' });
  const address = pod.env['ASSENT_LISTEN__ADVERTISED_ADDRESS']!;
  const replace = () =>
    kubelet.exec(pods[0]!, 'assent', 'member', 'replace', '2', address, '--yes');
  await expect.poll(replace, PATIENTLY).toContain('1, 3, 4');
  await passed(pod, 'readinessProbe');
  await expect.poll(() => succeeded(pod), PATIENTLY).toEqual(traffic.gids.toSorted());
  const save = () => kubelet.exec(pod, 'assent', 'backup', 'save', 'monday.backup');
  await expect.poll(save, PATIENTLY).toContain('Saved');
});

it('two empty pods found nothing beside a third with data, and no probe kills any of them', async () => {
  await Promise.all(pods.map((pod) => kubelet.kill(pod)));
  for (const pod of pods.slice(0, 2)) kubelet.loseVolume(pod);
  for (let ordinal = 0; ordinal < replicas; ordinal += 1) kubelet.publish(kubelet.start(ordinal));
  for (const pod of pods.slice(0, 2)) await waits(pod, 'belongs to a cluster already');
  await waits(pods[2]!, 'the replica is open');
});

it('a backup that is restored in one pod reaches an empty pod once that is admitted', async () => {
  await Promise.all(pods.map((pod) => kubelet.kill(pod)));
  kubelet.configure(new Manifests({ ...values, founding: false }));
  for (const pod of pods) kubelet.loseVolume(pod);
  const restore = /assent-node data restore .*/.exec(
    readFileSync(`${CHART}/README.md`, 'utf8'),
  )![0];
  await kubelet.exec(pods[0]!, ...restore.split(' '));
  const [restored, empty] = [kubelet.start(0), kubelet.start(1)];
  for (const pod of [restored, empty]) kubelet.publish(pod);
  await passed(restored, 'readinessProbe');
  const address = empty.env['ASSENT_LISTEN__ADVERTISED_ADDRESS']!;
  const admit = () => kubelet.exec(restored, 'assent', 'member', 'add', address, '--yes');
  await expect.poll(admit, PATIENTLY).toContain('1, 2');
  await passed(empty, 'readinessProbe');
  await expect.poll(() => succeeded(empty), PATIENTLY).toEqual(traffic.gids.toSorted());
});
