// The image, and the nodes of deploy/compose in it. A loopback address for each node stands in for the network of Compose.

import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { SUCCESS_TEXT, saga } from '../../cluster/integration/lib/client.ts';
import { Participant } from '../../cluster/integration/lib/participant.ts';
import { assent } from '../../support/command.ts';
import { freePortRange } from '../../support/free-ports.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { tool } from '../tools.ts';
import { type Container, type Environment, Image } from './image.ts';

interface Service {
  readonly command: readonly string[];
  readonly environment: Environment;
  readonly healthcheck: { readonly test: readonly string[] };
  readonly ports: readonly { readonly host_ip: string; readonly target: number }[];
  readonly volumes: readonly Readonly<Record<'type' | 'source' | 'target', string>>[];
}

const NODES = ['node1', 'node2', 'node3'] as const;
type NodeName = (typeof NODES)[number];
type Services = Readonly<Record<NodeName | 'prometheus' | 'grafana', Service>>;

const SECRETS = {
  ASSENT_TOKEN: randomUUID(),
  ASSENT_CLUSTER_SECRET: randomUUID(),
  GRAFANA_PASSWORD: randomUUID(),
};
const SLOWLY = { interval: 250, timeout: 120_000 };
const image = new Image();
const firstPort = await freePortRange(4);
const services = servicesWith(SECRETS);

function servicesWith(env: Environment): Services {
  const args = ['--env-file', '/dev/null', 'config', '--format', 'json'];
  const json = execFileSync(tool('docker-compose'), args, {
    cwd: join(ROOT, 'deploy/compose'),
    env,
    encoding: 'utf8',
    stdio: 'pipe',
  });
  return (JSON.parse(json) as { services: Services }).services;
}

/** A folder with the files that the service sees. */
function mountsOf(name: keyof Services): string {
  const folder = join(image.folder, name);
  for (const { type, source, target } of services[name].volumes) {
    if (type === 'bind') cpSync(source, join(folder, target), { recursive: true });
  }
  return folder;
}

const addressOf = (name: string) => name.replace('node', '127.0.0.1');
const withFreePorts = (text: string) =>
  text.replace(/\b367\d\d\b/g, (port) => String(firstPort + Number(port) - 36789));
const urlOf = (name: NodeName) =>
  withFreePorts(`http://${addressOf(name)}:${String(services[name].ports[0]?.target)}`);

function runIn(name: NodeName, command: readonly string[]): Container {
  const settings = Object.entries({
    ASSENT_LISTEN__HTTP_PORT: '36789',
    ASSENT_LISTEN__GRPC_PORT: '36790',
    ASSENT_LISTEN__PEER_PORT: '36791',
    ASSENT_LOG__SEGMENT_BYTES: '8MiB',
    ASSENT_LOG__BALLAST_BYTES: '0',
    ASSENT_API__OPERATION_TIMEOUT_MS: '30s',
    ...image.environment,
    ...services[name].environment,
  }).map(
    ([key, value]) => [key, withFreePorts(value).replace('0.0.0.0', addressOf(name))] as const,
  );
  const volume = services[name].volumes.find(({ target }) => target === image.declared.VOLUME);
  return image.run(command.map(withFreePorts), Object.fromEntries(settings), volume?.source);
}

const start = (name: NodeName, ...more: string[]) =>
  runIn(name, [...image.command('ENTRYPOINT'), ...services[name].command, ...more]);
const liveness = async (name: NodeName) =>
  (await runIn(name, image.command('HEALTHCHECK')).ended).code;
const readiness = async (name: NodeName) =>
  (await runIn(name, services[name].healthcheck.test.slice(1)).ended).code;

beforeAll(async () => {
  await image.build();
  writeFileSync(
    join(image.root, 'etc/hosts'),
    NODES.map((name) => `${addressOf(name)} ${name}\n`).join(''),
  );
});
afterAll(() => image.remove());

describe('the image', () => {
  it('runs its command as the first process, not as root, and lets it write only to the volume', async () => {
    const { output } = await image.run([
      'sh',
      '-c',
      'echo $$ $(id -u); touch here /opt/assent/there',
    ]).ended;
    expect(output).toMatch(/^1 65532$/m);
    expect(output).toMatch(/there.*Read-only file system/);
    expect(existsSync(join(image.volume('anonymous'), 'here'))).toBe(true);
  });

  it('ends for a signal that comes before the node runs', async () => {
    const pipe = join(image.volume('node1'), 'node.yaml');
    execFileSync(tool('mkfifo'), ['--mode=644', pipe]);
    const container = start('node1', '--config', 'node.yaml');
    const settings = await open(pipe, 'w');
    container.stop();
    await settings.writeFile('{}');
    await settings.close();
    // Some versions of Node load the rest of the program before they tell of the signal. Then the node stops as usual.
    expect([143, 0]).toContain((await container.ended).code);
  });
});

describe('the file for Compose', () => {
  it.each(Object.keys(SECRETS))('has no default for %s', (name) => {
    expect(() => servicesWith({ ...SECRETS, [name]: '' })).toThrow(name);
  });

  it('publishes on loopback only, and of a node only its APIs', () => {
    for (const { host_ip } of Object.values(services).flatMap(({ ports }) => ports))
      expect(host_ip).toBe('127.0.0.1');
    for (const name of NODES)
      expect(services[name].ports.map(({ target }) => target)).toEqual([36789, 36790]);
  });

  it('gives Prometheus its rules, and Grafana the dashboards where it looks for them', () => {
    const config = join(mountsOf('prometheus'), 'etc/prometheus/prometheus.yml');
    expect(
      execFileSync(tool('promtool'), ['check', 'config', config], { encoding: 'utf8' }),
    ).toMatch(/[1-9]\d* rules found/);
    const grafana = mountsOf('grafana');
    const text = readFileSync(
      join(grafana, 'etc/grafana/provisioning/dashboards/assent.yml'),
      'utf8',
    );
    const { providers } = parse(text) as { providers: [{ options: { path: string } }] };
    expect(existsSync(join(grafana, providers[0].options.path, 'assent-overview.json'))).toBe(true);
  });
});

describe('the nodes of Compose, in the image', () => {
  const running: Container[] = [];

  it('are alive but not ready while they wait for each other, and then found their cluster', async () => {
    expect(await liveness('node1')).toBe(1);
    const readme = readFileSync(join(ROOT, 'deploy/compose/README.md'), 'utf8');
    const [, program, words] = /--entrypoint (\S+) \$node ([^;]+);/.exec(readme)!;
    for (const name of NODES)
      expect(await runIn(name, [program!, ...words!.split(' ')]).ended).toMatchObject({ code: 0 });
    running.push(start('node1'), start('node2'));
    await expect.poll(() => liveness('node1'), SLOWLY).toBe(0);
    expect(await readiness('node1')).toBe(1);
    running.push(start('node3'));
    for (const name of NODES) await expect.poll(() => readiness(name), SLOWLY).toBe(0);
  });

  it('carry out a saga', async () => {
    const service = await Participant.start();
    onTestFinished(() => service.stop());
    const body = JSON.stringify(saga('paid', [{ action: service.on('pay', {}), compensate: '' }]));
    const answer = await fetch(`${urlOf('node2')}/api/dtmsvr/submit`, { method: 'POST', body });
    expect(await answer.text()).toBe(SUCCESS_TEXT);
    await service.called('pay');
    await expect
      .poll(async () => (await fetch(`${urlOf('node3')}/api/dtmsvr/query?gid=paid`)).json())
      .toMatchObject({ transaction: { status: 'succeed' } });
  });

  it('serve the console, which a client that is not local can use with the token', async () => {
    const url = urlOf('node1');
    expect(await (await fetch(url)).text()).toContain('<html');
    const outside = { via: '1.1 published-port', origin: url };
    expect((await fetch(`${url}/v1/tokens`, { headers: outside })).status).toBe(401);
    const authorization = `Bearer ${SECRETS.ASSENT_TOKEN}`;
    const login = await fetch(`${url}/v1/login`, {
      method: 'POST',
      headers: { ...outside, authorization },
    });
    const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? '';
    expect((await fetch(`${url}/v1/tokens`, { headers: { ...outside, cookie } })).status).toBe(200);
  });

  it('answer the command from the host and from the image, and know each other by name', async () => {
    expect((await assent(`whoami --endpoints ${urlOf('node1')}`, SECRETS)).stdout).toContain(
      'bootstrap',
    );
    const { output } = await runIn('node1', [
      'assent',
      'member',
      'list',
      '--endpoints',
      urlOf('node1'),
    ]).ended;
    expect(output.match(/node\d(?=:\d+ +voter)/g), output).toEqual(NODES);
  });

  it('have their metrics where Prometheus asks', async () => {
    const targets =
      readFileSync(join(ROOT, 'deploy/compose/prometheus.yml'), 'utf8').match(/node\d:\d+/g) ?? [];
    expect(new Set(targets).size).toBe(NODES.length);
    for (const target of targets) {
      const answer = await fetch(`http://${withFreePorts(addressOf(target))}/metrics`);
      expect(await answer.text()).toContain('assent_raft_is_leader');
    }
  });

  it('end with 0 when they are stopped, and leave their data in their volumes', async () => {
    for (const container of running) container.stop();
    for (const { ended } of running) expect(await ended).toMatchObject({ code: 0 });
    for (const name of NODES)
      expect(existsSync(join(image.volume(name), 'data/identity'))).toBe(true);
  });
});
